#include "runtime/agent/stage_program.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <sstream>

#include "core/blobs/hash.h"
#include "core/os/process.h"
#include "core/programs/elf_file.h"
#include "core/programs/library_parts.h"
#include "core/programs/loader.h"
#include "runtime/agent/program_cache.h"
#include "runtime/worker/library_path.h"

namespace troupe {
namespace {

bool is_executable(const std::string& path) { return ::access(path.c_str(), X_OK) == 0; }

// Package managers preserve the modification time, so this is the time of the last change to the inode.
std::int64_t installed_unix_ms(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 ? info.st_ctim.tv_sec * 1000 + info.st_ctim.tv_nsec / 1'000'000 : 0;
}

// The node's own build of a system library is accepted, because its packages may have other patches.
bool is_installed(const ProgramFile& library) {
  if (is_system_library(library.path)) return ::access(library.path.c_str(), R_OK) == 0;
  return has_build(library.path, library.build);
}

class Staging {
 public:
  Staging(const StageRequest& request, const ProgramSource& source)
      : request_(request), source_(source), files_(request.manifest.files) {}

  Result<StagedProgram> run() {
    const ProgramFile& program = files_.front();
    if (is_executable(program.path) && has_build(program.path, program.build)) {
      staged_.executable = program.path;
      if (std::all_of(files_.begin() + 1, files_.end(), is_installed)) return staged_;
    } else if (auto added = add_executable(); !added) {
      return added.error();
    }
    for (std::size_t index = 1; index < files_.size(); ++index) {
      const ProgramFile& library = files_[index];
      if (is_system_library(library.path)) continue;
      if (is_installed(library))
        add_directory(std::filesystem::path(library.path).parent_path());
      else if (auto added = add_library(index); !added)
        return added.error();
    }
    if (auto loaded = satisfy_loader(); !loaded) return loaded.error();
    if (cache_) cache_->evict();
    return staged_;
  }

 private:
  Result<void> add_executable() {
    auto own = read_elf_file("/proc/self/exe");
    if (own && own->machine != request_.manifest.machine) {
      return Error(ErrorKind::mismatch,
                   fmt::format("the program is built for {}, and the node is {}",
                               machine_name(request_.manifest.machine), machine_name(own->machine)));
    }
    if (has_build(own_executable(), files_.front().build)) {
      staged_.executable = own_executable();
      return {};
    }
    auto path = add_file(0, "bin");
    if (!path) return path.error();
    staged_.executable = *path;
    return {};
  }

  Result<void> add_library(std::size_t index) {
    auto path = add_file(index, "lib");
    if (!path) return path.error();
    if (shipped_libraries_.empty()) directories_.insert(directories_.begin(), cache_->directory() + "/lib");
    shipped_libraries_.insert(index);
    redirect_preload(files_[index].name(), *path);
    // The loader never asks for the parts of a system library. Other parts are staged like any library.
    for (std::size_t part = 1; part < files_.size(); ++part) {
      if (!is_system_library(files_[part].path) || shipped_libraries_.contains(part) ||
          !is_part_of_library(files_[part].path, files_[index].path))
        continue;
      if (auto added = add_library(part); !added) return added;
    }
    return {};
  }

  // The loader only warns about a missing LD_PRELOAD library, and the program would run without its code.
  void redirect_preload(const std::string& name, const std::string& path) {
    constexpr std::string_view kVariable = "LD_PRELOAD=";
    for (std::string& variable : environment_) {
      if (!variable.starts_with(kVariable)) continue;
      std::replace(variable.begin(), variable.end(), ' ', ':');
      std::istringstream entries(variable.substr(kVariable.size()));
      std::vector<std::string> libraries;
      for (std::string entry; std::getline(entries, entry, ':');)
        libraries.push_back(std::filesystem::path(entry).filename() == name ? path : entry);
      variable = fmt::format("{}{}", kVariable, fmt::join(libraries, ":"));
      staged_.preload = variable;
    }
  }

  void add_directory(const std::string& directory) {
    if (std::count(directories_.begin(), directories_.end(), directory) == 0)
      directories_.push_back(directory);
  }

  Result<std::string> add_file(std::size_t index, const std::string& subdirectory) {
    if (auto opened = open_cache(); !opened) return opened.error();
    return cache_->add(files_[index], subdirectory, [&](const BlobDirectory& to) {
      auto blob = source_.download(index, to);
      if (blob) {
        staged_.downloaded.push_back(files_[index].name());
      } else {
        blob.error().message = fmt::format("the node lacks this build of {}, and downloading it failed: {}",
                                           files_[index].path, blob.error().message);
      }
      return blob;
    });
  }

  Result<void> open_cache() {
    if (cache_) return {};
    // Hosts that share a home directory may lack different libraries.
    std::string contents = request_.host_id;
    for (const ProgramFile& file : files_) contents += "\n" + file.name() + " " + file.build;
    auto opened =
        ProgramCache::open(source_.blobs_path, hash_of(contents).substr(0, 32), source_.is_canceled);
    if (!opened) return opened.error();
    cache_.emplace(std::move(*opened));
    staged_.pin = cache_->pin();
    struct statvfs mount{};
    if (::statvfs(cache_->directory().c_str(), &mount) == 0 && (mount.f_flag & ST_NOEXEC) != 0) {
      return Error(
          ErrorKind::invalid_argument,
          fmt::format("{} is mounted with noexec; start the node with TROUPE_BLOBS set to a directory "
                      "that allows executables",
                      source_.blobs_path));
    }
    return {};
  }

  // Adds system libraries until the loader has no complaint. Each round adds one, so the loop terminates.
  Result<void> satisfy_loader() {
    for (;;) {
      staged_.library_path = fmt::format("{}", fmt::join(directories_, ":"));
      std::vector<std::string> environment = environment_;
      prepend_library_path(environment, staged_.library_path);
      auto report = ask_loader(staged_.executable, std::move(environment), request_.directory);
      if (!report) return report.error();
      if (report->problems.empty()) return check_builds(*report);
      for (const auto& [name, problem] : report->problems) {
        auto index = unshipped_library(name);
        if (!index) return Error(ErrorKind::mismatch, problem + remedy_for(name));
      }
      auto added = add_library(unshipped_library(report->problems.begin()->first).value_or(0));
      if (!added) return added;
    }
  }

  std::optional<std::size_t> unshipped_library(const std::string& name) const {
    for (std::size_t index = 1; index < files_.size(); ++index) {
      if (files_[index].name() == name && !shipped_libraries_.contains(index)) return index;
    }
    return std::nullopt;
  }

  static std::string remedy_for(const std::string& library) {
    if (library.empty()) return "";
    if (is_host_library(library))
      return "; the C library and the GPU driver are not shipped, so update the node or build the program "
             "for it";
    return "; link the library by its soname instead of its path, or install it on the node";
  }

  // The loader searches a DT_RPATH before LD_LIBRARY_PATH, and may find an outdated copy there.
  Result<void> check_builds(const LoaderReport& report) const {
    for (std::size_t index = 1; index < files_.size(); ++index) {
      const ProgramFile& library = files_[index];
      auto found = report.found.find(library.name());
      if (is_system_library(library.path) || found == report.found.end()) continue;
      if (has_build(std::filesystem::path(request_.directory) / found->second, library.build)) continue;
      return Error(
          ErrorKind::mismatch,
          fmt::format("the program would load {}, which is a different build from the driver's; remove "
                      "that file, or link the library by its soname with -Wl,--enable-new-dtags",
                      found->second));
    }
    return {};
  }

  const StageRequest& request_;
  const ProgramSource& source_;
  const std::vector<ProgramFile>& files_;
  std::vector<std::string> environment_ = request_.environment;
  StagedProgram staged_;
  std::optional<ProgramCache> cache_;
  std::vector<std::string> directories_;
  std::set<std::size_t> shipped_libraries_;
};

}  // namespace

Result<StagedProgram> stage_program(const StageRequest& request, const ProgramSource& source) {
  const std::string& path = request.manifest.files.front().path;
  bool has_other_build = request.accepts_any_build && is_executable(path) &&
                         !has_build(path, request.manifest.files.front().build);
  auto installed = [&](const std::string& reason) {
    return StagedProgram{
        .executable = path,
        .warning = fmt::format("running the installed {}, which is another build than the job's, because {}",
                               path, reason)};
  };
  // Installing a new build and restarting the node upgrades a service. A durable actor needs its own build
  // for its journal.
  if (has_other_build && !request.has_durable_actors && request.driver_exited &&
      installed_unix_ms(path) > request.job_started_unix_ms)
    return installed("it was installed after the job had started");
  auto staged = Staging(request, source).run();
  if (staged || !has_other_build) return staged;
  bool is_permanent =
      staged.error().kind == ErrorKind::mismatch || staged.error().kind == ErrorKind::not_found;
  if (!is_permanent) return staged;
  return installed(staged.error().message);
}

}  // namespace troupe
