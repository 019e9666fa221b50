"""The cluster bus: connections between nodes, and the encodings of their messages.

The bus understands two protocols.  A link begins with the binary protocol of Redis and Valkey.  If both ends are
miniredis, they change to a text protocol, whose frames are shorter.

A binary frame begins with `RCmb`, its length, version 1 and its type.  Names, addresses for clients, availability zones
and forgotten nodes are sent as extensions; messages of modules are skipped.  Frames that are too long for their type,
or whose counts and lengths do not agree, end the connection and change nothing.  Memory grows with the bytes received,
not with the length announced.

A frame of the text protocol is one line of at most 16,000 bytes:

    M1 PING <node> <flags> <port> <tls-port> <bus-port> <ip> <hostname> <name> <shard> <primary> <epoch>
       <config epoch> <offset> <slots> <marks> <address for clients> <gossip> ...

Slots are ranges (`0-5460,9000`), or a bitmap where there are very many.  A node checks every word of a line before it
uses any.  An invalid line ends the connection and changes nothing.  A node answers frames of unknown nodes with its own
identity and ignores them otherwise, unless they say MEET.

With `cluster-secret` every connection begins with a nonce from each side.  Every frame is numbered and signed
(HMAC-SHA256) with a key derived from the secret, both nonces and the direction, so a frame counts once, in its place,
on its connection.  protection.py has the rules for a bus with neither a secret nor TLS.
"""
