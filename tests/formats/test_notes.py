"""The notes in a snapshot."""

from miniredis.formats.notes import Notes


def test_the_saved_notes_are_loaded_with_their_names() -> None:
    notes = Notes(bool)
    notes.put(b"name", b"text")
    assert notes.load(0, notes.save()) == [b"text\nname"]
