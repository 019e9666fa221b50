"""The primary code of Double Metaphone (Lawrence Philips, C/C++ Users Journal, June 2000).

The algorithm reads a word from left to right.  At each letter the first rule that fits adds its code and consumes what
its pattern matches.  The alternate code is left out, since indexes do not use it; so are rules that affect only that.
No library for it has wheels for all supported versions of Python.
"""

import re
from typing import Final

# Conditions on the whole word.
_GERMANIC: Final = rb"VAN |VON |SCH"
_NOT_SLAVIC: Final = rb"(?!.*(?:[WK]|CZ))"

#: Letter -> its rules: a pattern that begins at the letter, the code, and a pattern that the word must begin with.
_RULES: Final[dict[bytes, list[tuple[bytes, bytes, bytes]]]] = {
    b"B": [(rb"BB?", b"P", b"")],
    b"C": [
        (rb"(?<=[^AEIOUY]A)CH(?![IE])|(?<=[BM]A)CH(?=ER)", b"K", b""),  # bach, macher
        (rb"^CA(?=ESAR)", b"S", b""),
        (rb"CH(?=IA)|(?<=.)CH(?=AE)", b"K", b""),  # chianti, michael
        (rb"^CH(?=ARAC|ARIS|OR(?!E)|YM|EM)", b"K", b""),  # Greek roots
        (rb"(?<=OR)CH(?=ES|ID)|(?<=AR)CH(?=IT)|CH(?=[TS])", b"K", b""),
        (rb"(?:^|(?<=[AOUE]))CH(?=[LRNMBHFVW ]|\Z)", b"K", b""),
        (rb"CH", b"K", _GERMANIC + rb"|MC"),
        (rb"CH", b"X", b""),
        (rb"(?<!WI)CZ", b"S", b""),
        (rb"CCI(?=A)", b"X", b""),  # focaccia
        (rb"(?<=^A)CC(?:[IE]|H(?!U))|(?<=U)CCE(?=[ES])", b"KS", b""),  # accident, succeed
        (rb"(?<!^M)CC(?:[IE]|H(?!U))", b"X", b""),  # bellocchio
        (rb"(?<!^M)CC|C[KGQ]", b"K", b""),
        (rb"C[IEY]", b"S", b""),
        (rb"C(?: [CQG]|C(?![EI]))?", b"K", b""),
    ],
    b"D": [(rb"DG[IEY]", b"J", b""), (rb"DG", b"TK", b""), (rb"D[TD]?", b"T", b"")],
    b"F": [(rb"FF?", b"F", b"")],
    b"G": [
        (rb"^GH(?=I)", b"J", b""),
        (rb"(?<![AEIOUY])GH", b"K", b""),
        (rb"(?:(?<=[BHD].)|(?<=[BHD]..)|(?<=[BH]...))GH", b"", b""),  # hugh, bough, broughton
        (rb"(?<=[CGLRT].U)GH", b"F", b""),  # laugh, tough
        (rb"(?<=I)GH", b"", b""),
        (rb"GH", b"K", b""),
        (rb"(?<!^[AEIOUY])GN(?!EY)", b"N", _NOT_SLAVIC),
        (rb"GN", b"KN", b""),
        (rb"GL(?=I)", b"KL", _NOT_SLAVIC),  # tagliaro
        (rb"^G(?:Y|E(?=[SPBLYIR])|I(?=[BLNE]))", b"K", b""),
        (rb"(?<![EI])G(?:E(?=R)|(?<![RO]G)Y)", b"K", rb"(?![DRM]ANGER)"),
        (rb"G[EIY]|(?<=[AO])GG(?=I)", b"K", _GERMANIC),
        (rb"GE(?=T)", b"K", b""),
        (rb"G[EIY]|(?<=[AO])GG(?=I)", b"J", b""),
        (rb"GG?", b"K", b""),
    ],
    b"H": [(rb"(?:^|(?<=[AEIOUY]))H[AEIOUY]", b"H", b"")],
    b"J": [
        (rb"J", b"H", rb"SAN "),  # Spanish
        (rb"^J(?=OSE(?: |\Z))", b"H", b""),
        (rb"J(?=OSE|\Z)|^JJ?|(?<![SKL])J(?![LTKSNMBZ])J?", b"J", b""),
        (rb"JJ?", b"", b""),
    ],
    b"K": [(rb"KK?", b"K", b"")],
    b"L": [(rb"LL?", b"L", b"")],
    b"M": [(rb"(?<=U)MB(?=ER|\Z)|MM?", b"M", b"")],  # dumb
    b"N": [(rb"NN?", b"N", b"")],
    b"P": [(rb"PH", b"F", b""), (rb"P[PB]?", b"P", b"")],
    b"Q": [(rb"QQ?", b"K", b"")],
    b"R": [(rb"(?<=IE)(?<!M[EA]IE)R\Z", b"", _NOT_SLAVIC), (rb"RR?", b"R", b"")],  # French: rogier
    b"S": [
        (rb"(?<=[IY])S(?=L)", b"", b""),  # island
        (rb"^S(?=UGAR)", b"X", b""),
        (rb"SH(?=EIM|OEK|OLM|OLZ)", b"S", b""),
        (rb"SH", b"X", b""),
        (rb"SI[OA]|SC[IEY]", b"S", b""),
        (rb"SCH(?=OO|UY|ED|EM)", b"SK", b""),  # Dutch: school
        (rb"SCH", b"X", b""),
        (rb"SC.?", b"SK", b""),
        (rb"(?<=[AO]I)S\Z", b"", b""),  # French: artois
        (rb"S[SZ]?", b"S", b""),
    ],
    b"T": [
        (rb"TIO(?=N)|TIA|TCH", b"X", b""),
        (rb"TH(?=[OA]M)", b"T", b""),  # thomas
        (rb"TH|TT(?=H)", b"T", _GERMANIC),
        (rb"TH|TT(?=H)", b"0", b""),
        (rb"T[TD]?", b"T", b""),
    ],
    b"V": [(rb"VV?", b"F", b"")],
    b"W": [
        (rb"WR", b"R", b""),
        (rb"^WI[CT]Z", b"ATS", b""),
        (rb"^W(?=[AEIOUYH])", b"A", b""),
        (rb"WI[CT]Z", b"TS", rb"(?!SCH)"),  # Polish: filipowicz
    ],
    b"X": [(rb"^X", b"S", b""), (rb"(?<=[AO]U)X\Z", b"", b""), (rb"X[CX]?", b"KS", b"")],  # French: breaux
    b"Z": [(rb"ZH", b"J", b""), (rb"ZZ?", b"S", b"")],
    # C with cedilla and N with tilde in Latin-1.
    b"\xc7": [(rb".", b"S", b"")],
    b"\xd1": [(rb".", b"N", b"")],
}


class Metaphone:
    """The compiled rules."""

    def __init__(self) -> None:
        self._rules: dict[int, list[tuple[re.Pattern[bytes], bytes, re.Pattern[bytes]]]] = {
            letter[0]: [(re.compile(at, re.DOTALL), code, re.compile(word, re.DOTALL)) for at, code, word in rules]
            for letter, rules in _RULES.items()
        }

    def code(self, word: bytes, length: int) -> bytes:
        """The first `length` characters of a word's code.  Bytes without a rule have no sound."""
        word = word.upper()
        found = b"A" if word.startswith((b"A", b"E", b"I", b"O", b"U", b"Y")) else b""
        at = 1 if word.startswith((b"GN", b"KN", b"PN", b"WR", b"PS")) else 0
        while at < len(word) and len(found) < length:
            end = at + 1
            for pattern, code, condition in self._rules.get(word[at], []):
                match = pattern.match(word, at)
                if match is not None and condition.match(word) is not None:
                    found += code
                    end = match.end()
                    break
            at = end
        return found[:length]
