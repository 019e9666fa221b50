"""Loads certificates and keys from PEM files into OpenSSL contexts.

OpenSSL reads the files itself if it can.  It cannot read files with a byte-order mark or in UTF-16, and it asks for the
password of a key on the terminal or by a callback; such files are read here.

All functions raise `OSError`, `ValueError` or pyOpenSSL's errors.
"""

from typing import Any

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from cryptography.x509 import load_pem_x509_certificates
from OpenSSL import crypto

from miniredis.config.saved_text import NotText, plain_text


def use_authorities(context: Any, path: str) -> None:
    text, is_usual = read_pem(path)
    if is_usual:
        context.load_verify_locations(path, None)
        return
    store = context.get_cert_store()
    for certificate in load_pem_x509_certificates(text):
        store.add_cert(crypto.X509.from_cryptography(certificate))


def use_chain(context: Any, path: str) -> None:
    text, is_usual = read_pem(path)
    if is_usual:
        context.use_certificate_chain_file(path)
        return
    own, *others = load_pem_x509_certificates(text)
    context.use_certificate(own)
    for certificate in others:
        context.add_extra_chain_cert(certificate)


def use_key(context: Any, path: str, password: bytes) -> None:
    """Load a private key; `password` is ignored if the key is not encrypted."""
    text, is_usual = read_pem(path)
    if b"ENCRYPTED" in text:
        context.use_privatekey(_decrypted(text, password))
    elif is_usual:
        context.use_privatekey_file(path)
    else:
        context.use_privatekey(load_pem_private_key(text, None))


def _decrypted(text: bytes, password: bytes) -> Any:
    try:
        try:
            return load_pem_private_key(text, password)
        except UnsupportedAlgorithm:
            # pyOpenSSL supports more ciphers, but gets the password by a callback.
            return crypto.load_privatekey(crypto.FILETYPE_PEM, text, password).to_cryptography_key()
    except (TypeError, ValueError, crypto.Error) as problem:
        raise ValueError("the password does not decrypt it") from problem


def read_pem(path: str) -> tuple[bytes, bool]:
    """The normalised text of a file, and whether OpenSSL can read the file itself."""
    with open(path, "rb") as file:
        data = file.read()
    try:
        text = plain_text(data)
    except NotText as problem:
        raise ValueError(str(problem)) from problem
    return text, text.startswith(data[:4])
