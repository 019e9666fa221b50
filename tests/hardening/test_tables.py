"""Which tests cover which common mistake and which class of past vulnerabilities; all of these tests exist."""

import ast
from functools import cache
from pathlib import Path
from typing import Final

import pytest

TESTS = Path(__file__).resolve().parents[1]
MISTAKES_FILE, PAST = "hardening/test_mistakes.py", "hardening/test_past_vulnerabilities.py"

#: Common mistakes, the most serious first, each with file and name of its tests.
MISTAKES: Final[list[tuple[str, str]]] = [
    ("objects of the host within reach of Lua", "scripting/test_sandbox.py test_every_probe_is_contained"),
    ("Lua that crashes the process", "scripting/test_sandbox.py test_every_probe_is_contained"),
    (
        "a reply before the write is durable, a sync in the reactor",
        "dispatch/test_log_buffer.py test_output_is_held_until_the_log_before_it_is_released | "
        "persistence/test_append_only.py test_appendfsync_always_replies_after_the_sync | "
        "persistence/test_persistence_service.py test_only_a_quick_sync_is_awaited_and_replies_wait_for_any | "
        "persistence/test_crash.py test_acknowledged_writes_survive_kill_9",
    ),
    (
        "output without a bound",
        "server/test_hub_loop.py test_a_subscriber_over_its_hard_limit_is_disconnected_and_logged | "
        "server/test_protocol.py test_a_client_over_its_output_limit_is_disconnected | "
        "system/server/test_load.py test_a_stopped_subscriber_is_cut_off_at_its_limit | "
        "system/server/test_load.py test_a_stopped_replica_is_cut_off_at_its_limit_and_catches_up",
    ),
    (
        "reading on without a limit while replies do not drain",
        f"{MISTAKES_FILE} test_a_client_that_does_not_read_is_disconnected_at_its_limit | "
        "server/test_fairness.py test_other_clients_are_answered_in_every_turn_of_an_endless_pipeline",
    ),
    (
        "long work that blocks everybody",
        "server/test_fairness.py test_a_turn_stops_at_its_time_limit_and_serves_the_rest_later | "
        "datatypes/test_discarded.py test_a_large_deleted_table_is_freed_in_slices | "
        "keyspace/test_snapshot.py test_a_snapshot_is_loaded_in_steps | "
        "app/test_process.py test_objects_of_the_start_are_frozen_for_the_garbage_collector | "
        "dispatch/test_rare_ways.py test_idle_clients_are_checked_in_parts_and_all_within_a_second | "
        "system/server/test_soak.py test_memory_is_flat_and_nothing_goes_unhandled",
    ),
    (
        "announced lengths",
        "resp/test_decoder.py test_memory_is_used_for_received_bytes_and_not_for_announced_ones | "
        "resp/test_reply_parser.py test_memory_is_used_for_received_bytes_and_not_for_announced_ones | "
        f"{MISTAKES_FILE} test_an_announced_length_allocates_no_memory",
    ),
    (
        "lenient numbers",
        "resp/test_numbers.py test_parse_int64_refuses_other_spellings | "
        f"{MISTAKES_FILE} test_integers_that_only_python_accepts_are_refused | "
        f"{MISTAKES_FILE} test_doubles_that_only_python_accepts_are_refused",
    ),
    (
        "forked children that do more than they may",
        "persistence/test_child_and_bases.py test_a_child_process_closes_descriptors_without_proc | "
        "persistence/test_child_and_bases.py test_a_child_process_ends_with_its_parent",
    ),
    (
        "errors of Deferreds that nobody handles",
        f"{MISTAKES_FILE} test_a_failed_deferred_becomes_an_error_reply_and_is_handled | "
        "system/server/test_soak.py test_memory_is_flat_and_nothing_goes_unhandled",
    ),
    (
        "a bus without authentication or bounds",
        "cluster/bus/test_seal.py test_a_frame_signed_with_another_secret_is_refused | "
        "cluster/bus/test_seal.py test_a_repeated_frame_is_refused | "
        "cluster/bus/test_bus.py test_an_invalid_frame_ends_the_link_and_changes_nothing | "
        "cluster/bus/test_cluster_codec.py test_invalid_lines_are_refused",
    ),
    (
        "globs by regular expressions",
        "resp/test_glob.py test_many_stars_take_linear_time | "
        f"{PAST} test_the_work_of_pattern_matching_is_proportional_to_the_length",
    ),
    (
        "line ends in errors, formats in logs",
        "resp/test_encoder.py test_line_breaks_in_an_error_are_replaced | "
        "app/test_log.py test_logged_user_input_is_not_formatted_and_cannot_forge_lines | "
        f"{MISTAKES_FILE} test_logged_texts_are_never_used_as_formats",
    ),
    (
        "secrets",
        "dispatch/acl/test_acl.py test_auth_needs_the_password_of_an_enabled_user | "
        "dispatch/acl/test_acl.py test_logs_and_monitors_do_not_show_passwords | "
        f"{MISTAKES_FILE} test_passwords_are_compared_in_constant_time | "
        "app/test_process.py test_identifiers_come_from_the_random_source_of_the_system | "
        "app/test_process.py test_a_unix_socket_never_has_wider_permissions_than_configured",
    ),
    (
        "pickle, eval, recursion on input",
        f"{MISTAKES_FILE} test_no_module_evaluates_received_data_as_code | "
        f"{MISTAKES_FILE} test_endless_nesting_is_a_protocol_error | "
        f"{MISTAKES_FILE} test_nesting_in_scripts_is_limited",
    ),
]

#: Classes of vulnerabilities that Redis has had, and their tests.
PAST_VULNERABILITIES: Final[list[tuple[str, str]]] = [
    (
        "Lua: ranges of unpack, metatables of basic types, parser and collector, globals of the sandbox",
        "scripting/test_sandbox.py test_every_probe_is_contained",
    ),
    (
        "Lua: overflow in bit",
        "scripting/test_sandbox.py test_every_probe_is_contained | "
        "scripting/test_libraries.py test_bit_functions_return_known_results",
    ),
    ("Lua: memory of cjson and cmsgpack", f"{MISTAKES_FILE} test_nesting_in_scripts_is_limited"),
    ("Lua: line ends through error_reply", f"{PAST} test_a_script_cannot_inject_a_second_reply"),
    (
        "RESTORE of corrupt payloads",
        f"{PAST} test_a_payload_with_flipped_bits_is_an_error_or_a_value | "
        "commands/keys/test_serialization.py test_restore_refuses_a_corrupt_value_with_a_valid_checksum | "
        "formats/test_dump.py test_corrupt_values_are_refused",
    ),
    ("corrupt HyperLogLogs", f"{PAST} test_a_forged_hyperloglog_is_an_error_or_counts"),
    ("overflows of integers", f"{PAST} test_extreme_numbers_get_a_reply_and_allocate_little_memory"),
    (
        "patterns",
        f"{PAST} test_the_work_of_pattern_matching_is_proportional_to_the_length | "
        "resp/test_glob.py test_many_stars_take_linear_time",
    ),
    (
        "before authentication: huge requests",
        "resp/test_decoder.py test_unauthenticated_clients_may_send_only_short_requests | "
        "engine_commands/test_authentication.py test_an_unauthenticated_client_may_not_send_large_requests",
    ),
    (
        "before authentication: output that grows, refusals",
        f"{MISTAKES_FILE} test_a_client_that_does_not_read_is_disconnected_at_its_limit",
    ),
    ("before authentication: empty requests", f"{PAST} test_empty_requests_get_no_reply_and_use_no_memory"),
    (
        "before authentication: TLS",
        "server/test_tls.py test_records_that_arrive_together_are_all_answered | "
        "server/test_tls.py test_a_thousand_idle_handshakes_use_little_memory_and_delay_no_client | "
        "server/test_tls.py test_an_unfinished_handshake_times_out | "
        "server/test_tls.py test_renegotiation_is_refused",
    ),
    (
        "the bus: counts longer than the frame",
        "cluster/bus/test_cluster_codec.py test_invalid_lines_are_refused | "
        "cluster/bus/test_cluster_codec.py test_a_published_message_over_the_limit_is_refused",
    ),
    (
        "malformed selectors of ACL rules",
        f"dispatch/acl/test_acl.py test_invalid_rules_are_refused | {PAST} test_any_acl_rule_is_accepted_or_refused",
    ),
    (
        "a unix socket that is open before its permissions are set",
        "app/test_process.py test_a_unix_socket_never_has_wider_permissions_than_configured",
    ),
]


@cache
def functions_of(path: Path) -> set[str]:
    tree = ast.parse(path.read_text())
    return {node.name for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)}


@pytest.mark.parametrize(("about", "tests"), [*MISTAKES, *PAST_VULNERABILITIES])
def test_the_tests_in_the_tables_exist(about: str, tests: str) -> None:
    for test in tests.split(" | "):
        place, name = test.split(" ")
        assert name in functions_of(TESTS / place), f"{about}: {place} has no {name}"


def test_the_table_has_all_mistakes() -> None:
    assert len(MISTAKES) == 15


@pytest.mark.parametrize("place", [MISTAKES_FILE, PAST])
def test_the_tests_of_this_folder_are_in_a_table(place: str) -> None:
    """Every test of this folder is in a table, except those that complement another test in the same file."""
    named = " ".join(tests for _, tests in [*MISTAKES, *PAST_VULNERABILITIES])
    found = {name for name in functions_of(TESTS / place) if name.startswith("test_")}
    assert {name for name in found if name not in named} <= {
        "test_a_request_cannot_inject_a_second_reply",
        "test_multi_and_eval_cannot_be_nested",
    }
