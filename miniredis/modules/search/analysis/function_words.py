"""English words that have a role in grammar but name no topic, and that are not among the default stopwords."""

import re
from typing import Final

_PRONOUNS: Final = (
    b"i me my mine myself we us our ours ourselves you your yours yourself yourselves he him his himself she her hers "
    b"herself its itself them theirs themselves those anyone anybody anything someone somebody something"
)
_QUESTION_WORDS: Final = b"what which who whom whose when where why how whether"
_AUXILIARIES: Final = (
    b"am were been being have has had having do does did doing can could may might must shall should would"
)
_DETERMINERS: Final = b"all any both each few more most other own same some"
_PREPOSITIONS: Final = (
    b"about above after against before below between down during from off out over through under until up upon"
)
_CONJUNCTIONS_AND_ADVERBS: Final = b"because nor so than while again also further here just once only too very"

FUNCTION_WORDS: Final = frozenset(
    b" ".join(
        [_PRONOUNS, _QUESTION_WORDS, _AUXILIARIES, _DETERMINERS, _PREPOSITIONS, _CONJUNCTIONS_AND_ADVERBS]
    ).split()
)
#: The words that an apostrophe makes of "doesn't" and "we've".  Elsewhere such letters name something, as in "Model S".
contraction: Final = re.compile(
    rb"\b[a-z]+n(?:'|\xe2\x80\x99)t\b|(?<=[\w\x80-\xff])(?:'|\xe2\x80\x99)(?:s|d|m|ll|re|ve)\b(?![\x80-\xdf])",
    re.IGNORECASE,
)
