"""Ordeals (ordeals.py) of moves and of the owners of slots.  The package slot_trials has them."""

from simulation.slot_trials.foreign import (
    fail_foreign_move,
    lose_foreign_handover,
    move_to_old_release,
    move_to_redis,
    move_to_valkey,
)
from simulation.slot_trials.imports import cancel_import, refuse_import, retry_import
from simulation.slot_trials.keys import depose_sender, fail_migrate, hold_keys, migrate_keys, migrate_queues
from simulation.slot_trials.moves import (
    decide_offer,
    delay_commits,
    depose_source,
    depose_target,
    doubt_offer,
    doubt_taking,
    end_move_early,
    log_in,
    move_cargo,
    move_in_steps,
    move_large_values,
    pause_writes,
    slow_writers,
    spoil_move,
    time_out_move,
)
from simulation.slot_trials.owners import refuse_orders, remove_slot, restore_source, restore_target, usurp_slot

#: With these features, clients or limits would delete the keys of a trial, or end its move.
DISTURBING = {"flushes", "maxmemory", "maxdisk", "defects"}


def ordeals_of(site) -> list:
    if not site.is_cluster or site.plan.features & DISTURBING:
        return []
    found = [move_cargo, move_large_values, move_in_steps, pause_writes, slow_writers, end_move_early, spoil_move]
    found += [
        doubt_offer,
        doubt_taking,
        decide_offer,
        time_out_move,
        log_in,
        retry_import,
        cancel_import,
        refuse_import,
    ]
    found += [move_to_valkey, move_to_redis, move_to_old_release, fail_foreign_move, lose_foreign_handover]
    found += [migrate_keys, fail_migrate, hold_keys, migrate_queues, refuse_orders, usurp_slot, remove_slot]
    found += [depose_source, depose_target, depose_sender] * (len(site.machines) > len(site.primaries()))
    return found + ([delay_commits] if site.is_synchronous else [restore_source, restore_target])
