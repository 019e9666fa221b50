"""Convert seconds since 1970 to dates of the Gregorian calendar and back, and format them like C's strftime.

`datetime` ends at the year 9999, so dates are shifted by *eras* of 400 years, after which the calendar and its weekdays
repeat.  Its strftime and strptime do not fit: they depend on the locale and the system, and differ from those of glibc.
"""

import re
from collections.abc import Callable
from datetime import date as civil_date
from functools import partial
from typing import Final

DAY: Final = 86400
HOUR: Final = 3600
MINUTE: Final = 60
ERA_YEARS: Final = 400
ERA_DAYS: Final = 146097
EPOCH_ORDINAL: Final = civil_date(1970, 1, 1).toordinal()

MONTHS: Final = b"January February March April May June July August September October November December".split()
WEEKDAYS: Final = b"Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split()
#: Formats that are short for others.
_LONGER: Final = {
    b"F": b"%Y-%m-%d",
    b"T": b"%H:%M:%S",
    b"D": b"%m/%d/%y",
    b"R": b"%H:%M",
    b"c": b"%a %b %e %H:%M:%S %Y",
    b"r": b"%I:%M:%S %p",
    b"x": b"%m/%d/%y",
    b"X": b"%H:%M:%S",
}
#: The highest value and the digits of the week and the years of ISO 8601.
_ISO_NUMBERS: Final = {b"V": (53, 2), b"G": (9999, 4), b"g": (99, 2)}
#: A conversion with glibc's flags and width, as in `%-d`; the modifiers E and O mean nothing in the C locale.
_letters: Final = re.compile(rb"%([-_0^#]*)(\d{0,3})[EO]?(.)", re.DOTALL)


class Date:
    """A date and time of day in UTC."""

    def __init__(self, seconds: int) -> None:
        days, rest = divmod(seconds, DAY)
        self.seconds = seconds
        self.hour = rest // HOUR
        self.minute = rest % HOUR // MINUTE
        self.second = rest % MINUTE
        era, day_of_era = divmod(days, ERA_DAYS)
        shifted = civil_date.fromordinal(EPOCH_ORDINAL + day_of_era)
        self.year, self.month, self.day = shifted.year + era * ERA_YEARS, shifted.month, shifted.day
        iso_year, self.iso_week, iso_weekday = shifted.isocalendar()
        self.iso_year = iso_year + era * ERA_YEARS
        self.weekday = iso_weekday % 7
        self.day_of_year = days - days_before(self.year, 1, 1)

    def week(self, first_weekday: int) -> int:
        """The week of the year; week 1 begins with the year's first `first_weekday`."""
        return (self.day_of_year + 7 - (self.weekday - first_weekday) % 7) // 7


def days_before(year: int, month: int, day: int) -> int:
    """Days from 1970 to a date.  The day may be out of range: it carries over."""
    era, year_of_era = divmod(year - 1, ERA_YEARS)
    return era * ERA_DAYS + civil_date(year_of_era + 1, month, 1).toordinal() + day - 1 - EPOCH_ORDINAL


# -- writing


def _letter(date: Date, letter: bytes) -> bytes | None:
    """The text for one format letter, or None if the letter is unknown."""
    twelve = (date.hour + 11) % 12 + 1
    if letter in b"YmdHMSjyCGgVUWIlke":
        numbers = {
            b"Y": (b"%d", date.year),
            b"m": (b"%02d", date.month),
            b"d": (b"%02d", date.day),
            b"H": (b"%02d", date.hour),
            b"M": (b"%02d", date.minute),
            b"S": (b"%02d", date.second),
            b"j": (b"%03d", date.day_of_year + 1),
            b"y": (b"%02d", date.year % 100),
            b"C": (b"%02d", date.year // 100),
            b"G": (b"%d", date.iso_year),
            b"g": (b"%02d", date.iso_year % 100),
            b"V": (b"%02d", date.iso_week),
            b"U": (b"%02d", date.week(0)),
            b"W": (b"%02d", date.week(1)),
            b"I": (b"%02d", twelve),
            b"l": (b"%2d", twelve),
            b"k": (b"%2d", date.hour),
            b"e": (b"%2d", date.day),
        }
        form, number = numbers[letter]
        return form % number
    texts = {
        b"a": WEEKDAYS[date.weekday][:3],
        b"A": WEEKDAYS[date.weekday],
        b"b": MONTHS[date.month - 1][:3],
        b"h": MONTHS[date.month - 1][:3],
        b"B": MONTHS[date.month - 1],
        b"p": b"AM" if date.hour < 12 else b"PM",
        b"P": b"am" if date.hour < 12 else b"pm",
        b"w": b"%d" % date.weekday,
        b"u": b"%d" % (date.weekday or 7),
        b"s": b"%d" % date.seconds,
        b"Z": b"GMT",
        b"z": b"+0000",
        b"n": b"\n",
        b"t": b"\t",
        b"%": b"%",
    }
    return texts.get(letter)


def _padded(text: bytes, flags: bytes, width: int) -> bytes:
    """Apply flags: `-` removes the padding of a number, and `_` and `0` choose it."""
    padding = flags.translate(None, b"^#")[-1:]
    if not text.lstrip().isdigit():
        return text.rjust(width, b"0" if padding == b"0" else b" ")
    digits = b"%d" % int(text)
    if padding == b"-":
        return digits.rjust(width)
    has_blanks = padding == b"_" or (not padding and text.startswith(b" "))
    return digits.rjust(max(width, len(text)), b" " if has_blanks else b"0")


def _converted(date: Date, match: re.Match[bytes]) -> bytes:
    flags, width, letter = match.groups()
    longer = _LONGER.get(letter)
    text = _letter(date, letter) if longer is None else _letters.sub(partial(_converted, date), longer)
    if text is None:
        return match.group()
    if letter == b"P" or (b"#" in flags and letter in b"pZ"):
        text = text.lower()
    elif b"^" in flags or (b"#" in flags and letter in b"aAbBh"):
        text = text.upper()
    return _padded(text, flags, int(width or 0)) if flags or width else text


def format_time(seconds: int, form: bytes) -> bytes:
    """Format a time as the strftime of glibc does."""
    return _letters.sub(partial(_converted, Date(seconds)), form)


# -- reading


class _Reader:
    """Parses a text by the letters of a format; parts that the format lacks keep their defaults."""

    def __init__(self, text: bytes) -> None:
        self.text = text
        self.at: int = 0
        self.year: int = 1900
        self.month: int = 1
        self.day: int = 0
        self.hour: int = 0
        self.minute: int = 0
        self.second: int = 0
        self.has_twelve_hours = False
        self.is_afternoon = False
        self.century: int | None = None
        self.year_of_century: int | None = None
        self.weekday: int | None = None
        #: The week of the year, and the weekday with which weeks begin.
        self.week: tuple[int, int] | None = None
        self.seconds: int | None = None

    def skip_blanks(self) -> None:
        while self.text[self.at : self.at + 1].isspace():
            self.at += 1

    def number(self, low: int, high: int, digits: int) -> int:
        """Read a number of at most `digits` digits.  Raises ValueError if there is none or it is out of bounds."""
        self.skip_blanks()
        end = self.at
        while end - self.at < digits and self.text[end : end + 1].isdigit():
            end += 1
        number = int(self.text[self.at : end])
        if not low <= number <= high:
            raise ValueError
        self.at = end
        return number

    def name(self, names: list[bytes]) -> int:
        """Read one of `names`, in full or its first three letters, and return its index.  Raises ValueError."""
        rest = self.text[self.at :].lower()
        for index, name in enumerate(names):
            for known in (name.lower(), name[:3].lower()):
                if rest.startswith(known):
                    self.at += len(known)
                    return index
        raise ValueError

    def zone(self) -> None:
        """Skip `Z` or an offset like `+01:00`: it does not change the time."""
        self.skip_blanks()
        match = re.compile(rb"Z|[+-]\d\d(?::?\d\d)?").match(self.text, self.at)
        if match is None:
            raise ValueError
        self.at = match.end()

    def read(self, letter: bytes) -> None:
        """Read the value of one format letter.  Raises ValueError if the text does not match."""
        if letter == b"Y":
            self.year = self.number(0, 9999, 4)
        elif letter == b"y":
            self.year_of_century = year = self.number(0, 99, 2)
            self.year = year + (2000 if year < 69 else 1900)
        elif letter == b"C":
            self.century = self.number(0, 99, 2)
        elif letter == b"m":
            self.month = self.number(1, 12, 2)
        elif letter in b"de":
            self.day = self.number(1, 31, 2)
        elif letter in b"Hk":
            self.hour, self.has_twelve_hours = self.number(0, 23, 2), False
        elif letter in b"Il":
            self.hour, self.has_twelve_hours = self.number(1, 12, 2) % 12, True
        elif letter == b"M":
            self.minute = self.number(0, 59, 2)
        elif letter == b"S":
            self.second = self.number(0, 61, 2)
        elif letter == b"j":
            self.month, self.day = 1, self.number(1, 366, 3)
        elif letter == b"p":
            self.is_afternoon = self.name([b"AM", b"PM"]) == 1
        elif letter in b"bBh":
            self.month = self.name(MONTHS) + 1
        elif letter == b"s":
            self.seconds = self.number(0, 1 << 53, 16)
        elif letter == b"z":
            self.zone()
        elif letter in b"nt":
            self.skip_blanks()
        elif letter == b"%":
            self.literal(b"%")
        elif letter == b"Z":
            self.skip_blanks()
            self.at += len(self.text[self.at :].split(maxsplit=1)[0]) if self.at < len(self.text) else 0
        else:
            self._read_week(letter)

    def _read_week(self, letter: bytes) -> None:
        """Read a week or a weekday.  As in glibc, the weeks and years of ISO 8601 are skipped."""
        if letter in (b"a", b"A"):
            self.weekday = self.name(WEEKDAYS)
        elif letter == b"u":
            self.weekday = self.number(1, 7, 1) % 7
        elif letter == b"w":
            self.weekday = self.number(0, 6, 1)
        elif letter in (b"U", b"W"):
            self.week = (self.number(0, 53, 2), int(letter == b"W"))
        elif letter in _ISO_NUMBERS:
            self.number(0, *_ISO_NUMBERS[letter])
        else:
            raise ValueError

    def literal(self, sign: bytes) -> None:
        if sign.isspace():
            self.skip_blanks()
        elif self.text[self.at : self.at + 1] == sign:
            self.at += 1
        else:
            raise ValueError

    def total(self) -> int:
        if self.seconds is not None:
            return self.seconds
        hour = self.hour + 12 if self.is_afternoon and self.has_twelve_hours else self.hour
        return self._days() * DAY + hour * HOUR + self.minute * MINUTE + self.second

    def _days(self) -> int:
        year = self.year if self.century is None else self.century * 100 + (self.year_of_century or 0)
        if self.day or self.week is None or self.weekday is None:
            return days_before(year, self.month, self.day)
        week, first_weekday = self.week
        new_year = days_before(year, 1, 1)
        first_week = new_year + (first_weekday - Date(new_year * DAY).weekday) % 7
        return first_week + 7 * (week - 1) + (self.weekday - first_weekday) % 7


def parse_time(text: bytes, form: bytes) -> int | None:
    """Parse a time as C's strptime does; None if the text does not match the format."""
    form = _letters.sub(lambda match: _LONGER.get(match[3], b"%" + match[3]), form)
    reader = _Reader(text)
    at = 0
    try:
        while at < len(form):
            sign = form[at : at + 1]
            if sign == b"%":
                at += 1
                reader.read(form[at : at + 1])
            else:
                reader.literal(sign)
            at += 1
    except ValueError:
        return None
    return reader.total()


# -- rounding


def _month(seconds: int) -> int:
    date = Date(seconds)
    return days_before(date.year, date.month, 1) * DAY


TIME_FUNCTIONS: Final[dict[bytes, Callable[[int], int]]] = {
    b"minute": lambda seconds: seconds - seconds % MINUTE,
    b"hour": lambda seconds: seconds - seconds % HOUR,
    b"day": lambda seconds: seconds - seconds % DAY,
    b"month": _month,
    b"dayofweek": lambda seconds: Date(seconds).weekday,
    b"dayofmonth": lambda seconds: Date(seconds).day,
    b"dayofyear": lambda seconds: Date(seconds).day_of_year,
    b"monthofyear": lambda seconds: Date(seconds).month - 1,
    b"year": lambda seconds: Date(seconds).year,
}
