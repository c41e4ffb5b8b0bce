"""Trainer::local_sgd() on two separate clusters, compared with PyTorch."""

import shutil
import unittest

from regression import Reference, RegressionCase


def references(steps=10, every=4):
    sites = [Reference(0), Reference(1)]
    for step in range(1, steps + 1):
        for site in sites:
            site.step()
        if step % every == 0 or step == steps:
            mean = (sites[0].parameters.data + sites[1].parameters.data) / 2
            for site in sites:
                site.parameters.data.copy_(mean)
    return sites


class LocalSgd(RegressionCase):
    def assert_both_match(self, first, second):
        results = [self.result_of(first), self.result_of(second)]
        self.assertEqual(results[0]["parameters"], results[1]["parameters"])
        for result, reference in zip(results, references()):
            self.assert_matches(result, reference)
        return results

    def test_sites_with_other_ranks_and_a_failure_end_with_the_same_model(self):
        results = self.assert_both_match(
            self.start("a", "site=0 dir=run ranks=2"), self.start("b", "site=1 dir=run kill=6")
        )
        self.assertEqual(
            [(result["restarts"], len(result["steps"])) for result in results], [(0, 10), (1, 10)]
        )
        self.assert_matches(self.result_of(self.start("a", "site=0 dir=run")), references()[0])
        shutil.rmtree(self.root / "a/run")
        self.assertIn("from another run", self.error_of(self.start("a", "site=0 dir=run")))

    def test_a_site_that_gave_up_waiting_continues_later(self):
        self.assertIn(
            "for site 1 to write step 4", self.error_of(self.start("a", "site=0 dir=run timeout_ms=100"))
        )
        for name in ("every", "seed"):
            self.assertIn(f"its {name} is not 5", self.error_of(self.start(name, f"site=1 dir=run {name}=5")))
            shutil.rmtree(self.root / "exchange/site-1")
        self.assert_both_match(self.start("a", "site=0 dir=run"), self.start("b", "site=1 dir=run"))


if __name__ == "__main__":
    unittest.main()
