// docs/operations/metrics.md: custom metrics and timeline spans.
#include <troupe/metrics.h>
#include <troupe/troupe.h>

int decode_images(int count) {
  static auto images = troupe::counter("images_total", "Number of decoded images.", {{"format", "png"}});
  static auto sizes = troupe::histogram("batch_images", "Number of images per batch.", {}, {1, 10, 100});
  auto decoding = troupe::span("decode");
  images.add(count);
  sizes.observe(count);
  return count;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  for (int count : {2, 20, 20}) troupe::submit<&decode_images>(troupe::FunctionOptions(), count).get();
}
