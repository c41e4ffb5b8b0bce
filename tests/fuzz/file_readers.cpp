#include "tests/fuzz/file_readers.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <utility>

#include "tools/troupe/command.h"
#include "troupe/errors.h"

namespace troupe::fuzz {
namespace {

namespace fs = std::filesystem;

constexpr const char* kInputFile = "input.yaml";

class ScratchDirectory {
 public:
  ScratchDirectory() { require(::mkdtemp(path_.data()) != nullptr, "a directory can be created"); }
  ~ScratchDirectory() { fs::remove_all(path_); }
  ScratchDirectory(const ScratchDirectory&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_ = fs::temp_directory_path() / "troupe-fuzz-XXXXXX";
};

// The readers print warnings. The sanitizers and require() write to the descriptor, so they stay visible.
class MutedWarnings {
 public:
  MutedWarnings() {
    static std::FILE* const nowhere = std::fopen("/dev/null", "w");
    previous_ = std::exchange(stderr, nowhere);
  }
  ~MutedWarnings() { stderr = previous_; }
  MutedWarnings(const MutedWarnings&) = delete;

 private:
  std::FILE* previous_;
};

bool may_leave_directory(const std::string& content) {
  return content.find_first_of("/\\~") != std::string::npos || content.find("..") != std::string::npos;
}

void enter_scratch_directory() {
  static const ScratchDirectory directory;
  fs::current_path(directory.path());
  if (!fs::exists("data.jsonl")) std::ofstream("data.jsonl") << R"({"text": "a", "score": 1})" << '\n';
}

}  // namespace

void run_file_reader(std::span<const FileReader> readers, std::span<const std::uint8_t> input) {
  if (input.empty()) return;
  auto reader = std::ranges::find(readers, static_cast<char>(input[0]), &FileReader::letter);
  std::string content(text_of(input.subspan(1)));
  if (reader == readers.end() || (reader->follows_paths && may_leave_directory(content))) return;
  fs::path previous = fs::current_path();
  enter_scratch_directory();
  fs::remove(kInputFile);  // Some file systems write a truncated file to the disk at once.
  std::ofstream(kInputFile, std::ios::binary) << content;
  try {
    MutedWarnings muted;
    reader->read(kInputFile, content);
    mark_accepted();
  } catch (const Failure& failure) {
    require(!failure.error().message.empty(), "an error has a message");
  } catch (const tools::Failed& failure) {
    require(*failure.what() != '\0', "an error has a message");
  } catch (const std::exception& unexpected) {
    require(false, (std::string("a file causes no exception such as: ") + unexpected.what()).c_str());
  }
  fs::current_path(previous);
}

}  // namespace troupe::fuzz
