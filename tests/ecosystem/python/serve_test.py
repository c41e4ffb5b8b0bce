"""Programs in the style of Ray Serve's guides get the same responses on Ray and through troupe.ray."""

from support.ecosystem import slow

from .cases import ComparisonCase


class Serve(ComparisonCase):
    ray = "ray[serve]==2.61.0"

    def test_composition(self):
        self.assertEqual(self.compare("serve_composition.py")["computed"], [22, 24, 26, 28, 30])

    def test_fastapi(self):
        self.assertEqual(self.compare("serve_fastapi.py")["responses"][2][3], '{"name":"é","price":3.0}')

    @slow
    def test_batching(self):
        self.assertEqual(self.compare("serve_batching.py")["counted"], [[0, 1], [0, 1, 2, 3]])

    @slow
    def test_streaming(self):
        self.assertEqual(
            self.compare("serve_streaming.py")["events"], ["stream cancelled", "waiting", "call cancelled"]
        )

    @slow
    def test_configuration(self):
        self.assertEqual(self.compare("serve_configuration.py")["refused"], [False, True])
