"""Where `make plants` plants bugs, and which of its plants are no bugs that a simulation could find."""

#: For each subject: patterns of its files, and the workloads of the seeds that look for a bug in them.
SUBJECTS = {
    "dispatch": ("dispatch/**/*.py", "clients,anything,eviction,clients,promotions,full-queues,indexes"),
    "persistence": ("persistence/**/*.py", "disks,patches,disks,pages,full-queues,boundaries,anything"),
    "segments": ("keyspace/segments/**/*.py", "patches,churn,pages,boundaries,full-queues,cold-replicas,anything"),
    "paging": (
        "datatypes/paging/*.py **/paged_list.py **/page_*.py **/sealing.py **/cold_pending.py **/pending_pages.py",
        "pages,pages,full-queues",
    ),
    "replication": ("replication/**/*.py", "promotions,unlogged-replicas,deposed,cold-replicas,boundaries,anything"),
    "migration": (
        "cluster/migration/*.py cluster/ownership/*.py **/slot_form.py **/slot_view.py",
        "moves,moves,moving-keys,shards,moving-pages,restored-shards,other-servers",
    ),
    "indexing": ("modules/search/ft/indexing/*.py", "indexes,indexes,shards"),
}
#: The profiles of one protocol that look for its bugs too.
PROFILES = {"replication": ["takeovers", "histories"], "migration": ["handovers"]}
#: The simulation reaches these files only in part, or not at all: programs, reports, `fork`, and parts for other
#: servers and releases.
LEFT_OUT = [
    *("checks/*", "history/*", "stats/*", "info.py", "diagnosis.py", "remedies.py", "other_readers.py"),
    *("redis_fetch.py", "valkey_import.py", "target_format.py", "child.py", "folder_backup.py"),
]
#: For each reason: plants as the run prints them.  The next ones of the same seed take their places.
HARMLESS = {
    "The script gets the same refusal in other words.": [
        "routing.py: if refusal.message == ONLY_READS:  =>  if False:"
    ],
    "It costs only time: a read of one more page, or indexing at the next start.": [
        "queues.py: return extent.end - extent.first == 1 and extent.size > MAX_OPEN_BYTES  =>  "
        "return extent.end + extent.first == 1 and extent.size > MAX_OPEN_BYTES",
        "snapshots.py: self.index_files.request()  =>  pass",
    ],
    "It only takes away a short cut.": [
        "acl_users.py: if not self.roles:  =>  if False:",
        "text.py: if size <= 4 * BLOCK_BYTES: # a large value is not copied  =>  "
        "if False: # a large value is not copied",
        "indexer.py: entry.is_long_from_scan = False  =>  entry.is_long_from_scan = True",
    ],
    "An export that is over cannot fail again.": ["slot_senders.py: if export.is_over:  =>  if False:"],
    "It changes only a statistic, or a line of the log.": [
        "page_cache.py: self.misses += 1  =>  pass",
        "loading.py: if file.uncovered > 0 and log.has_checksums:  =>  if False:",
        "start_files.py: if not wants_log:  =>  if False:",
    ],
    "A timeout grows by a thousandth.": [
        'commits.py: patience_ms = HEARTBEAT_MS if is_full else self.engine.config.int("repl-timeout") * 1000  =>  '
        'patience_ms = HEARTBEAT_MS if is_full else self.engine.config.int("repl-timeout") * 1001'
    ],
    "A negative pause is no pause.": [
        "read_locks.py: return None if self.phase is Phase.IDLE else 0.0  =>  "
        "return None if self.phase is Phase.IDLE else -1.0"
    ],
    "It changes the words of an error that only another bug can cause.": [
        'page_cache.py: self._failures.note("the append only files", "its page is missing", may_pass=False)  =>  pass'
    ],
    "The start that it keeps is still right.": [
        "paged_list.py: self._forget(max(place - 1, 0))  =>  self._forget(max(place - 0, 0))"
    ],
    "The rules after it merge an empty segment too, only later.": ["merging.py: if empty:  =>  if False:"],
}
