"""Placement groups."""

from ..differences import differs
from ..framework import (
    BRIEFLY,
    ON_RAY,
    TIMEOUT_SECONDS,
    ActorError,
    api,
    get,
    identity,
    is_pending,
    strategies,
    util,
)
from .resources import TOTALS, IdleCluster, visible_gpus


def inside(group, bundle=-1):
    return {
        "scheduling_strategy": strategies.PlacementGroupSchedulingStrategy(
            placement_group=group, placement_group_bundle_index=bundle
        )
    }


class Placement(IdleCluster):
    def request(self, *bundles, **options):
        group = util.placement_group(list(bundles), **options)
        self.addCleanup(util.remove_placement_group, group)
        return group

    def reserve(self, *bundles, **options):
        group = self.request(*bundles, **options)
        get(group.ready())
        return group

    def test_group_reserves_its_bundles_until_it_is_removed(self):
        group = self.reserve({"CPU": 1}, {"CPU": 2, "GPU": 1})
        self.wait_for_free(CPU=1, GPU=1)
        util.remove_placement_group(group)
        self.wait_for_free(**TOTALS)

    def test_group_describes_its_bundles(self):
        group = self.reserve({"CPU": 1}, {"licenses": 2}, strategy="STRICT_PACK")
        self.assertEqual((group.bundle_count, group.bundle_specs), (2, [{"CPU": 1}, {"licenses": 2}]))

    def test_pending_group_reserves_nothing_and_is_placed_later(self):
        first = self.reserve({"GPU": 2})
        second = self.request({"licenses": 2}, {"GPU": 1})
        self.assertFalse(second.wait(1))
        self.wait_for_free(licenses=2)
        util.remove_placement_group(first)
        self.assertTrue(second.wait(TIMEOUT_SECONDS))

    def test_reserved_resources_serve_only_calls_in_the_group(self):
        group = self.reserve({"CPU": 4})
        outside = self.task(identity, 1)
        self.assertEqual(get(self.task(identity, 2, **inside(group))), 2)
        self.assertTrue(is_pending(outside))
        util.remove_placement_group(group)
        self.assertEqual(get(outside), 1)

    def test_bundle_limits_parallel_calls(self):
        self.assert_parallelism(1, **inside(self.reserve({"CPU": 1}, {"CPU": 1}), 0))

    def test_calls_without_an_index_use_any_bundle(self):
        self.assert_parallelism(2, **inside(self.reserve({"CPU": 1}, {"CPU": 1})))

    def test_bundles_have_different_gpus(self):
        group = self.reserve({"CPU": 1, "GPU": 1}, {"CPU": 1, "GPU": 1})
        seen = [get(self.task(visible_gpus, num_gpus=1, **inside(group, bundle))) for bundle in (0, 1)]
        self.assertEqual(sorted(seen), [([0], "0"), ([1], "1")])

    def test_removal_kills_the_actors_of_the_group(self):
        gate, group = self.gate(), self.reserve({"CPU": 1})
        ref = self.actor(num_cpus=1, **inside(group)).run.remote(gate.hold)
        gate.arrivals.wait()
        util.remove_placement_group(group)
        self.assert_fails(ref, ActorError)

    def test_group_is_passed_to_a_function(self):
        inner = api.remote(identity)
        self.assertEqual(
            get(
                self.task(
                    lambda group: get(inner.options(**inside(group)).remote(1)), self.reserve({"CPU": 1})
                )
            ),
            1,
        )

    def test_invalid_groups_are_refused(self):
        self.assertRaises(ValueError, util.placement_group, [])
        self.assertRaises(ValueError, util.placement_group, [{}])
        self.assertRaises(ValueError, util.placement_group, [{"CPU": 1}], strategy="NEARBY")

    def test_bundle_index_must_exist(self):
        group = self.reserve({"CPU": 1})
        with self.assertRaises(ValueError):
            get(self.task(identity, 1, **inside(group, 1)))

    @differs("infeasible resources")
    def test_strict_spread_needs_a_node_for_each_bundle(self):
        group = self.request({"CPU": 1}, {"CPU": 1}, strategy="STRICT_SPREAD")
        if ON_RAY:
            self.assertRaises(api.exceptions.GetTimeoutError, api.get, group.ready(), timeout=BRIEFLY)
        else:
            self.assert_fails(group.ready(), api.exceptions.InfeasibleError)

    @differs("actors reserve no CPU")
    def test_actor_without_options_in_a_bundle_without_cpus(self):
        options = inside(self.reserve({"licenses": 1}))
        if ON_RAY:
            self.assertRaisesRegex(ValueError, "CPU", self.actor, **options)
        else:
            self.assertEqual(get(self.actor(**options).add.remote()), 1)

    def test_name_finds_a_group(self):
        group = self.reserve({"CPU": 1}, name="trainers")
        self.assertEqual(util.get_placement_group("trainers").id, group.id)
