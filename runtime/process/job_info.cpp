#include "runtime/process/job_info.h"

#include <fmt/core.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>

#include "core/control/release_wire.h"
#include "core/os/ancestors.h"
#include "core/os/process.h"
#include "core/programs/manifest_wire.h"
#include "core/text/strings.h"
#include "runtime/process/fingerprint.h"
#include "runtime/process/own_program.h"
#include "runtime/process/worker_directory.h"
#include "runtime/worker/fallback_directory.h"
#include "runtime/worker/inherited_attributes.h"
#include "runtime/worker/interpreter.h"

extern char** environ;

namespace troupe {
namespace {

// Workers run in the driver's environment, less what names the cluster: the agent gives them that.
bool is_passed_on(std::string_view entry) {
  return entry.rfind("TROUPE_HEAD=", 0) != 0 && entry.rfind("TROUPE_TOKEN=", 0) != 0 &&
         entry.rfind("TROUPE_ROLE=", 0) != 0 && entry.rfind("TROUPE_WORKER=", 0) != 0 &&
         !entry.starts_with(kFallbackDirectoryVariable) && !entry.starts_with(kCalledAs) &&
         !entry.starts_with("TROUPE_ANCESTORS=") && !entry.starts_with("TROUPE_DRIVER_ARGUMENTS=");
}

// A batch job has got these from its node, and each worker must get those of its own.
bool is_setting_of_node(std::string_view entry) {
  if (entry == "TMPDIR=" + environment_value("TROUPE_TMPDIR")) return true;
  const char* of_node = std::getenv("TROUPE_JOB_VARIABLES");
  return of_node != nullptr && (entry.starts_with("NCCL_") || entry.starts_with("GLOO_")) &&
         std::ranges::count(text::split(of_node, ','), entry.substr(0, entry.find('='))) > 0;
}

std::string user_at_host() {
  char host[256] = "", texts[4096];
  ::gethostname(host, sizeof host - 1);
  passwd entry{}, *found = nullptr;
  ::getpwuid_r(::getuid(), &entry, texts, sizeof texts, &found);
  return (found != nullptr ? found->pw_name : std::to_string(::getuid())) + "@" + host;
}

}  // namespace

void write_job_info(wire::JobInfo::Builder to, const std::string& program,
                    const std::vector<std::string>& arguments, const LinkIdentity& self) {
  to.setJob(self.job.value);
  to.setName(
      std::filesystem::path(interpreter() != nullptr ? interpreter()->job_name : program).filename().c_str());
  to.setExecutable(executable_path().c_str());
  to.setFingerprint(self.fingerprint);
  auto args = to.initArguments(static_cast<unsigned>(arguments.size()));
  for (unsigned i = 0; i < args.size(); ++i) args.set(i, arguments[i].c_str());
  std::vector<const char*> passed;
  const Interpreter binding = interpreter() != nullptr ? *interpreter() : Interpreter();
  for (char** entry = environ; *entry != nullptr; ++entry) {
    std::string_view text = *entry;
    if (find_variable(binding.worker_variables, text.substr(0, text.find('=')))) continue;
    if (is_passed_on(*entry) && !is_setting_of_node(*entry)) passed.push_back(*entry);
  }
  for (const std::string& entry : binding.worker_variables) passed.push_back(entry.c_str());
  // What a job starts is its submitter's, whoever runs the node.
  static const std::string user = "TROUPE_USER=" + user_at_host();
  if (std::getenv("TROUPE_USER") == nullptr && !find_variable(binding.worker_variables, "TROUPE_USER"))
    passed.push_back(user.c_str());
  std::error_code gone;
  std::string now = std::filesystem::current_path(gone), other = kFallbackDirectoryVariable + now;
  if (now != worker_directory()) passed.push_back(other.c_str());
  std::string heritage = kAttributesVariable + ("=" + own_attributes()), called = kCalledAs + program;
  if (std::getenv(kAttributesVariable) == nullptr) passed.push_back(heritage.c_str());
  passed.push_back(called.c_str());
  // A program that another one has started is a part of it (docs/design/policy.md).
  const std::string ancestors =
      fmt::format("TROUPE_ANCESTORS={}", fmt::join(ancestors_of_this_process(), " "));
  passed.push_back(ancestors.c_str());
  auto environment = to.initEnvironment(static_cast<unsigned>(passed.size()));
  for (unsigned i = 0; i < environment.size(); ++i) environment.set(i, passed[i]);
  to.setDirectory((binding.worker_directory.empty() ? worker_directory() : binding.worker_directory).c_str());
  to.setHostId(self.host_id.c_str());
  to.setPid(::getpid());
  to.setHasOutbox(true);
  const char* batch_job = std::getenv("TROUPE_JOB");
  to.setBatchJob(batch_job != nullptr ? std::max(std::atoll(batch_job), 0LL) : 0);
  write_current_release(to.initRelease());
  write_manifest(to.initManifest(), own_manifest());
}

}  // namespace troupe
