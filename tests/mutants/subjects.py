"""Where `make plants` plants bugs, and which of its plants are no bugs that a simulation could find."""

#: For each subject: patterns of its files, and the aims of the seeds that look for a bug in them.
SUBJECTS = {
    "dispatch": ("dispatch/**/*.py", "anything,eviction,anything,promotions,anything,full-queues"),
    "persistence": ("persistence/**/*.py", "disks,patches,disks,anything,full-queues"),
    "segments": ("keyspace/segments/**/*.py", "patches,pages,full-queues,cold-replicas,anything"),
    "paging": ("datatypes/paging/*.py **/paged_list.py **/page_*.py **/sealing.py", "pages"),
    "replication": ("replication/**/*.py", "deposed,anything,promotions,cold-replicas"),
    "migration": (
        "cluster/migration/*.py cluster/ownership/*.py **/slot_form.py **/slot_view.py",
        "moves,moves,shards",
    ),
    "indexing": ("modules/search/ft/indexing/*.py", "indexes,indexes,shards"),
}
#: These files are outside of the simulation: programs, reports, and the protocols of other servers and releases.
LEFT_OUT = [
    *("checks/*", "history/*", "stats/*", "info.py", "diagnosis.py", "remedies.py", "upgrades.py", "other_readers.py"),
    *("redis_fetch.py", "valkey_import.py", "target_format.py"),
]
#: For each reason: plants as the run prints them.  The next ones of the same seed take their places.
HARMLESS = {
    "The script gets the same refusal in other words.": [
        "routing.py: if refusal.message == ONLY_READS:  =>  if False:"
    ],
    "The rules after it merge an empty segment too, only later.": ["merging.py: if empty:  =>  if False:"],
}
