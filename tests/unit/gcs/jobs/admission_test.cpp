#include "gcs/jobs/admission.h"

#include <gmock/gmock.h>

#include <numeric>

namespace troupe::gcs {
namespace {

// Returns the error for an array of jobs with 20 nodes and one custom resource, or an empty string.
std::string admission_error(std::size_t array_size, std::size_t resource_name_length) {
  JobSpec spec;
  spec.command = {"true"};
  spec.nodes = 20;
  for (const char* name : {"cpu", "gpu", "memory"}) spec.resources.set_units(name, Resources::kOne);
  spec.resources.set_units(std::string(resource_name_length, 'x'), Resources::kOne);
  std::vector<std::uint32_t> indexes(array_size);
  std::iota(indexes.begin(), indexes.end(), 0);
  auto checked = check_submission(spec, indexes);
  return checked ? "" : checked.error().message;
}

TEST(Admission, TheLargestArrayWithOrdinaryResourcesIsAccepted) {
  EXPECT_EQ(admission_error(kMaxArraySize, 100), "");
}

TEST(Admission, ResourceNamesAreLimitedForAJobAndForAnArray) {
  EXPECT_EQ(admission_error(0, 1000), "");
  EXPECT_THAT(admission_error(0, 4 << 20), testing::HasSubstr("at most 64MiB, got at least 83889520 bytes"));
  EXPECT_THAT(admission_error(kMaxArraySize, 1000),
              testing::HasSubstr("the array must take at most 512MiB, got 1172000000 bytes"));
}

}  // namespace
}  // namespace troupe::gcs
