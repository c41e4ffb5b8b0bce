"""Logical CPUs, GPUs and custom resources, and scheduling strategies."""

import os

from ..differences import differs
from ..framework import (
    HAS_RAY_NAMES,
    ON_RAY,
    Behaviors,
    api,
    free,
    get,
    identity,
    is_pending,
    strategies,
    wait_until,
)

TOTALS = {"CPU": 4, "GPU": 2, "licenses": 2}


def visible_gpus():
    return [int(index) for index in api.get_gpu_ids()], os.environ.get("CUDA_VISIBLE_DEVICES")


class IdleCluster(Behaviors):
    def setUp(self):
        super().setUp()
        self.wait_for_free(**TOTALS)

    def wait_for_free(self, **amounts):
        wait_until(
            lambda: all(free(name) == amount for name, amount in amounts.items()),
            lambda: f"{amounts} to be free, got {api.available_resources()}",
        )

    def assert_parallelism(self, limit, **options):
        gate = self.gate()
        refs = [self.task(gate.hold, **options) for _ in range(limit)]
        gate.arrivals.wait(limit)
        refs.append(self.task(identity, None, **options))
        self.assertTrue(is_pending(refs[-1]))
        gate.open()
        get(refs)


class Resources(IdleCluster):
    def test_cluster_has_the_resources_of_init(self):
        self.assertEqual({name: api.cluster_resources()[name] for name in TOTALS}, TOTALS)

    def test_function_takes_one_cpu_by_default(self):
        self.assert_parallelism(4)

    def test_num_cpus_limits_parallel_calls(self):
        self.assert_parallelism(2, num_cpus=2)

    def test_custom_resource_limits_parallel_calls(self):
        self.assert_parallelism(2, resources={"licenses": 1})

    def test_function_with_zero_cpus_runs_on_a_full_node(self):
        gate = self.gate()
        self.task(gate.hold, num_cpus=4)
        gate.arrivals.wait()
        self.assertEqual(get(self.task(identity, 1, num_cpus=0)), 1)

    def test_running_function_reduces_the_available_resources(self):
        gate = self.gate()
        self.task(gate.hold, num_cpus=0.5, resources={"licenses": 0.25})
        self.wait_for_free(CPU=3.5, licenses=1.75)
        gate.open()
        self.wait_for_free(**TOTALS)

    def test_function_releases_its_cpus_while_it_waits(self):
        inner = api.remote(num_cpus=4)(identity)
        self.assertEqual(get(self.task(lambda: get(inner.remote(1)), num_cpus=4)), 1)

    def test_function_keeps_its_gpus_while_it_waits(self):
        gate = self.gate()
        inner = api.remote(lambda: gate.hold())
        self.task(lambda: get(inner.remote()), num_gpus=2)
        gate.arrivals.wait()
        other = self.task(identity, 1, num_gpus=1)
        self.assertTrue(is_pending(other))
        gate.open()
        get(other)

    def test_actor_holds_its_resources_until_it_ends(self):
        first = self.actor(num_cpus=3)
        get(first.add.remote())
        ref = self.actor(num_cpus=3).add.remote()
        self.assertTrue(is_pending(ref))
        api.kill(first)
        self.assertEqual(get(ref), 1)

    def test_running_actor_holds_no_cpu_by_default(self):
        get(self.actor().add.remote())
        self.assertEqual(get(self.task(identity, 1, num_cpus=4)), 1)

    def test_gpu_actors_see_different_devices(self):
        actors = [self.actor(num_gpus=1) for _ in range(2)]
        self.assertEqual(
            sorted(get([actor.run.remote(visible_gpus) for actor in actors])), [([0], "0"), ([1], "1")]
        )

    def test_function_sees_the_gpus_that_it_requests(self):
        indexes, variable = get(self.task(visible_gpus, num_gpus=2))
        self.assertEqual((sorted(indexes), sorted(variable.split(","))), ([0, 1], ["0", "1"]))
        self.assertEqual(get(self.task(visible_gpus))[0], [])

    def test_fractions_fill_one_gpu_first(self):
        first, second = (get(self.actor(num_gpus=0.5).run.remote(visible_gpus)) for _ in range(2))
        self.assertEqual(first, second)

    def test_invalid_amounts_are_refused(self):
        for options in ({"num_cpus": -1}, {"resources": {"CPU": 1}}, {"num_gpus": 1.5}):
            with self.subTest(options), self.assertRaises(ValueError):
                get(self.task(identity, 1, **options))

    @differs("infeasible resources")
    def test_request_that_no_node_satisfies(self):
        ref = self.task(identity, 1, num_gpus=3)
        if ON_RAY:
            self.assertTrue(is_pending(ref))
            api.cancel(ref)
        else:
            self.assert_fails(ref, api.exceptions.InfeasibleError)

    def test_spread_strategy(self):
        self.assertEqual(get(self.task(identity, 1, scheduling_strategy="SPREAD")), 1)

    def test_function_runs_on_a_chosen_node(self):
        (node,) = api.nodes()
        self.assertEqual(
            get(
                self.task(
                    identity,
                    1,
                    scheduling_strategy=strategies.NodeAffinitySchedulingStrategy(node["NodeID"], soft=False),
                )
            ),
            1,
        )

    def test_soft_affinity_to_a_missing_node(self):
        self.assertEqual(
            get(
                self.task(
                    identity,
                    1,
                    scheduling_strategy=strategies.NodeAffinitySchedulingStrategy("ab" * 28, soft=True),
                )
            ),
            1,
        )

    def test_actor_with_other_resources_has_one_cpu_by_default(self):
        assigned = get(
            self.actor(resources={"licenses": 1}).run.remote(
                lambda: api.get_runtime_context().get_assigned_resources()
            )
        )
        self.assertEqual(assigned, {"licenses": 1, "CPU": 1} if HAS_RAY_NAMES else {"licenses": 1})
