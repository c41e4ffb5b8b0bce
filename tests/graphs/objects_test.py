"""Locality, admission, large values and lost objects, one guarantee at a time. The cases are in cases.cpp."""

import unittest

from graph_case import GraphCase
from support.namespaces import can_create_namespace, in_namespace
from support.waiting import wait_until


class Objects(GraphCase):
    def start_case(self, name, *node_options, prefix=()):
        for node in ("home", None, None):
            self.add_node(*node_options, name=node)
        return self.start(*prefix, "graph_cases", name)

    def run_with_loss(self, name, lose, *node_options):
        program = self.start_case(name, *node_options)
        wait_until(lambda: (self.work / "ready").exists() or program.poll() is not None)
        lose()
        (self.work / "lost").touch()
        self.finish(program)

    def test_a_task_runs_beside_its_argument(self):
        self.finish(self.start_case("locality", "--object-memory", "64MiB"))

    def test_arguments_and_results_exceed_a_message_and_the_memory(self):
        self.finish(self.start_case("large_values"))

    @unittest.skipUnless(can_create_namespace("mount", map_root=True), "requires a mount namespace")
    def test_the_same_for_a_driver_without_a_node(self):
        self.finish(self.start_case("large_values", prefix=in_namespace("mount", map_root=True)))

    def test_a_put_succeeds_while_all_memory_is_pinned(self):
        self.finish(self.start_case("fragmented"))

    def test_a_constructor_argument_lives_as_long_as_its_actor(self):
        self.run_with_loss(
            "constructor_argument", lambda: wait_until(lambda: self.stores()["home"]["objects"] == 0)
        )

    def test_a_stream_is_limited_in_bytes(self):
        self.finish(self.start_case("stream_window"))

    def test_tasks_run_in_bundles(self):
        self.finish(self.start_case("bundles"))

    def test_memory_says_why_a_task_waits_and_who_pins(self):
        program = self.start_case("admission")
        roles = {"pins", "runs_task", "awaits_admission"}
        wait_until(lambda: {user["role"] for user in self.stores()["n1"]["users"]} == roles)
        said = self.call("troupe", "memory")
        self.assertRegex(said, r"n1 +\d+ +pins 2.9MiB")
        self.assertRegex(said, r"read_until_released has waited \d+ s: its 2.9MiB of arguments do not fit")
        (self.work / "released").touch()
        self.finish(program)

    def test_a_task_that_waits_gives_up_its_admission(self):
        self.finish(self.start_case("indirect_nesting"))

    def test_tasks_wait_for_a_node_to_be_replaced(self):
        program = self.start_case("replaced_node")
        wait_until((self.work / "ready").exists)
        self.kill_node("n1")
        self.kill_node("n2")
        (self.work / "lost").touch()
        wait_until(lambda: "can ever fit" in program.output() or program.poll() is not None)
        self.add_node()
        self.finish(program)

    def test_a_copy_replaces_a_lost_original(self):
        self.run_with_loss("copy_elsewhere", lambda: self.kill_node("n1"))

    def test_a_drain_moves_objects(self):
        self.run_with_loss("drained", lambda: self.drain_node("n1"))

    def replace_nodes(self, *node_options):
        self.add_node(*node_options)
        self.kill_node("n1")
        self.kill_node("n2")

    def test_lineage_keeps_no_values(self):
        options = ("--object-disk", "16MiB")
        self.run_with_loss("long_chain", lambda: self.replace_nodes(*options), *options)

    def test_slices_are_read_without_moving_their_objects(self):
        program = self.start_case("slices")
        wait_until(lambda: (self.work / "ready").exists() or program.poll() is not None)
        stores = self.stores()
        (self.work / "inspected").touch()
        self.finish(program)
        self.assertGreater(stores["n1"]["spills"], 0)
        self.assertEqual([stores["n1"]["restores"], stores["home"]["used"], stores["n2"]["used"]], [0, 0, 0])

    def test_lost_slices_are_recomputed_unless_they_change(self):
        self.run_with_loss("lost_slices", self.replace_nodes)


if __name__ == "__main__":
    unittest.main()
