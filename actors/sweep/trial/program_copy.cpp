#include "actors/sweep/trial/program_copy.h"

#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "actors/support/checked.h"
#include "actors/support/directories/tree.h"
#include "actors/sweep/storage/directory.h"
#include "core/config/written_files.h"
#include "core/os/files.h"
#include "troupe/context.h"
#include "troupe/detail/keep_resources.h"

namespace troupe::sweep {

bool sees(const std::string& path) { return ::access(path.c_str(), R_OK) == 0; }

bool ProgramCopy::is_needed(const std::string& sweep_directory, const Plan& plan) {
  return !sees(journal_of(sweep_directory)) || !sees(plan.directory);
}

ProgramCopy::ProgramCopy(const Handle<SweepController>& controller, Plan& plan) {
  if (plan.command.empty()) return;  // The trials are functions of this program.
  std::string copy = place_.path() + kScratchCopy;
  std::filesystem::create_directory(copy);
  Blobs blobs;
  blobs.collect();
  try {
    troupe::detail::KeepResources keep;
    plan.copied_tree = controller.call<&SweepController::lend_program>().get();
    directories::unpack(blobs, plan.copied_tree, copy);
  } catch (const ActorError& refusal) {
    throw_invalid("node {} cannot access the sweep's directories and cannot get a copy: {}",
                  context().node_name(), refusal.error().message);
  }
  checked(replace_file(place_.path() + kCopyState, describe_copy(place_.path(), ""), {.syncs = false}));
  if (plan.program.starts_with(plan.directory + "/")) plan.program.replace(0, plan.directory.size(), copy);
  plan.directory = copy;
}

ProgramCopy::~ProgramCopy() {
  if (auto kept = keep_written_files(place_.path(), "sweep"); !kept || !kept->empty())
    std::fprintf(stderr, "a worker of the sweep has ended, and %s\n",
                 (kept ? *kept : kept.error().message).c_str());
}

}  // namespace troupe::sweep
