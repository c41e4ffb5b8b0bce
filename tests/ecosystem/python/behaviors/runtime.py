"""The connection to the cluster, and the runtime context."""

import os

from ..framework import Behaviors, api, get


class Runtime(Behaviors):
    def test_driver_and_workers_are_initialized(self):
        self.assertEqual([api.is_initialized(), get(self.task(lambda: api.is_initialized()))], [True, True])

    def test_second_init_is_refused_unless_it_is_ignored(self):
        ref = api.put(1)
        self.assertRaises(RuntimeError, api.init)
        api.init(ignore_reinit_error=True)
        self.assertEqual(get(ref), 1)

    def test_nodes_lists_the_live_node(self):
        self.assertEqual([(node["Alive"], node["Resources"]["CPU"]) for node in api.nodes()], [(True, 4)])

    def test_functions_and_actors_have_the_job_id_of_the_driver(self):
        def job_id():
            return api.get_runtime_context().get_job_id()

        self.assertIsInstance(job_id(), str)
        self.assertEqual(get([self.task(job_id), self.actor().run.remote(job_id)]), [job_id()] * 2)

    def test_only_an_actor_has_an_actor_id(self):
        def actor_id():
            return api.get_runtime_context().get_actor_id()

        self.assertEqual([actor_id(), get(self.task(actor_id))], [None, None])
        self.assertIsInstance(get(self.actor().run.remote(actor_id)), str)

    def test_actor_knows_its_name(self):
        self.assertEqual(
            get(self.actor(name="known").run.remote(lambda: api.get_runtime_context().get_actor_name())),
            "known",
        )

    def test_current_actor_is_a_handle_of_the_actor(self):
        def current():
            return api.get_runtime_context().current_actor

        counter = self.actor()
        self.assertEqual(get(counter.run.remote(current)), counter)
        self.assertRaises(RuntimeError, current)

    def test_function_knows_its_node_id(self):
        self.assertEqual(
            get(self.task(lambda: api.get_runtime_context().get_node_id())), api.nodes()[0]["NodeID"]
        )

    def test_runtime_env_sets_variables(self):
        options = {"runtime_env": {"env_vars": {"COLOR": "red"}}}
        self.assertEqual(get(self.task(os.getenv, "COLOR", **options)), "red")
