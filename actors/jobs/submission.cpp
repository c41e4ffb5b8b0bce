#include "actors/jobs/submission.h"

#include <fmt/core.h>

#include <array>
#include <cstdlib>

#include "actors/support/folders/tree.h"
#include "core/auth/random.h"
#include "tools/troupe/cli/table.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

std::string new_upload_name() {
  std::array<std::uint8_t, 16> bytes{};
  if (auto filled = random_bytes(bytes); !filled) throw Failed(filled.error());
  std::string name = "jobs/";
  for (std::uint8_t byte : bytes) name += fmt::format("{:02x}", byte);
  return name;
}

void remove_upload(const std::string& name) {
  if (name.empty()) return;
  try {
    Blobs().unshare(name);
  } catch (const Failure& failure) {
    fmt::print(stderr, "warning: cannot remove the upload {} from the head: {}\n", name,
               failure.error().message);
  }
}

}  // namespace

void upload_workdir(JobSpec& spec, const std::optional<std::string>& head) {
  if (head) ::setenv("TROUPE_HEAD", head->c_str(), 1);
  Blobs blobs;
  folders::Tree tree = folders::pack(blobs, spec.workdir);
  if (!tree.outside_links.empty())
    fmt::print(stderr,
               "warning: the upload has {} pointing outside the working directory, such as {}; their targets "
               "are not "
               "uploaded\n",
               count_of(tree.outside_links.size(), "symbolic link", "symbolic links"),
               one_line(tree.outside_links.front()));
  spec.tree = tree.blob;
  spec.upload_name = new_upload_name();
  try {
    blobs.share(spec.upload_name, tree.blobs);
  } catch (const Failure&) {
    remove_upload(spec.upload_name);
    throw;
  }
}

Submitted submit_job(HeadClient& client, const JobSpec& spec, const SubmitMode& mode) {
  check_head_supports(client, spec);
  auto request = jobs_admin(client).submitJobRequest();
  write_job_spec(request.initSpec(), spec);
  request.setArrayIndexes(kj::arrayPtr(mode.array_indexes.data(), mode.array_indexes.size()));
  request.setHeld(mode.held);
  try {
    auto response = call_jobs_admin(client, request);
    return {response.getId(), response.getReason().cStr()};
  } catch (const HeadFailed& failure) {
    if (failure.is_unreachable())
      throw Failed(
          fmt::format("the head did not confirm the submission ({}); the job may have been submitted, so "
                      "check `troupe job list` before you submit it again",
                      failure.what()));
    remove_upload(spec.upload_name);
    throw;
  }
}

}  // namespace troupe::tools
