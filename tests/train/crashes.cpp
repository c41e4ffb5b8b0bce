// Usage: crashes [--points N] [--seed N]. Simulates power loss while checkpoints are written. It records the
// library's system calls and, for each crash, builds a directory that the disk could hold. The newest
// checkpoint that opens must be complete, and no older than the last acknowledged checkpoint.
//
// A file keeps all synced data and any part of the later writes. A directory keeps its synced entries and any
// prefix of the later changes.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/rank/saver.h"

namespace {

namespace fs = std::filesystem;

struct Call {
  enum Kind { make, make_directory, write, sync, sync_folder, rename, remove } kind;
  std::string path, to;  // `to`: the new name, or the bytes
};
std::vector<Call> calls;
std::map<int, std::string> open_files;
bool records = false;
std::string root;

void note(Call::Kind kind, const std::string& path, std::string to = {}) {
  if (records && path.rfind(root, 0) == 0) calls.push_back({kind, path, std::move(to)});
}

struct File {
  std::string bytes;
  std::size_t synced = 0;
  bool is_directory = false;
};

// The state in which the calls before `end` may have left the directory.
class Disk {
 public:
  Disk(std::size_t end, std::mt19937& random) {
    for (std::size_t i = 0; i < end; ++i) apply(calls[i]);
    // Applies a prefix of each directory's unsynced changes.
    for (auto& [directory, changes] : pending_) {
      std::size_t kept = random() % (changes.size() + 1);
      for (std::size_t i = 0; i < kept; ++i) take(changes[i]);
    }
    for (const auto& [path, file] : kept_) {
      if (file->is_directory) continue;
      file->bytes.resize(file->synced + random() % (file->bytes.size() - file->synced + 1));
    }
  }

  void write_to(const std::string& directory) const {
    for (const auto& [path, file] : kept_) {
      std::string place = directory + path.substr(root.size());
      if (!fs::is_directory(fs::path(place).parent_path())) continue;  // The directory was lost.
      if (file->is_directory)
        fs::create_directory(place);
      else
        std::ofstream(place, std::ios::binary) << file->bytes;
    }
  }

 private:
  struct Change {
    std::string path, gone;  // The added and the removed entry.
    std::shared_ptr<File> file;
  };

  void take(const Change& change) {
    if (!change.gone.empty()) kept_.erase(change.gone);
    if (change.file) kept_[change.path] = change.file;
  }
  void change(Change one) {
    std::string directory = fs::path(one.path.empty() ? one.gone : one.path).parent_path();
    pending_[directory].push_back(std::move(one));
  }
  void apply(const Call& call) {
    switch (call.kind) {
      case Call::make:
      case Call::make_directory:
        now_[call.path] = std::make_shared<File>();
        now_[call.path]->is_directory = call.kind == Call::make_directory;
        return change({call.path, {}, now_[call.path]});
      case Call::write:
        now_[call.path]->bytes += call.to;
        return;
      case Call::sync:
        now_[call.path]->synced = now_[call.path]->bytes.size();
        return;
      case Call::sync_folder:
        for (const Change& one : pending_[call.path]) take(one);
        pending_.erase(call.path);
        return;
      case Call::rename:
        now_[call.to] = now_[call.path];
        now_.erase(call.path);
        return change({call.to, call.path, now_[call.to]});
      case Call::remove:
        now_.erase(call.path);
        return change({{}, call.path, nullptr});
    }
  }

  std::map<std::string, std::shared_ptr<File>> now_, kept_;  // In the page cache, and on the disk.
  std::map<std::string, std::vector<Change>> pending_;
};

struct Acknowledged {
  std::size_t calls;
  std::uint64_t step;
};

// Two ranks write the checkpoints, as in training.
std::vector<Acknowledged> write_checkpoints() {
  using namespace troupe;
  using namespace troupe::train;
  std::vector<Acknowledged> out;
  Checkpoints all(root);
  for (std::uint64_t step = 1; step <= 8; ++step) {
    auto numbers = std::vector<float>(300, static_cast<float>(step));
    State state({{"a", Tensor::from(numbers)}, {"b", Tensor::zeros(DType::f32, {9})}}, {});
    state.steps = step;
    Manifest manifest{step, step, 1, state.digest(), {}, {}};
    for (std::uint32_t rank = 0; rank < 2; ++rank) {
      Saver saver(root);
      saver.begin(state, rank, 2);
      WrittenPart part = *saver.take(true);
      if (rank == 0) manifest.tensors = part.tensors;
      for (const WrittenChunk& chunk : part.chunks)
        manifest.tensors[chunk.tensor].chunks.push_back(chunk.blob);
    }
    all.commit(manifest);
    out.push_back({calls.size(), step});
  }
  return out;
}

std::uint64_t newest(const std::string& directory) {
  std::uint64_t step = 0;
  troupe::train::Checkpoints all(directory);
  all.load_newest([&](const troupe::train::Manifest& found) {
    for (const std::string& blob : found.blobs()) (void)all.blobs().read(blob);
    step = found.step;
  });
  return step;
}

}  // namespace

// The linker redirects the library's calls here.
// NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names
extern "C" {
int __real_open(const char* path, int flags, mode_t mode);
ssize_t __real_write(int file, const void* bytes, size_t size);
int __real_fsync(int file);
int __real_rename(const char* from, const char* to);
int __real_unlink(const char* path);
int __real_mkdir(const char* path, mode_t mode);

int __wrap_open(const char* path, int flags, mode_t mode) {
  int file = __real_open(path, flags, mode);
  if (file >= 0 && (flags & O_EXCL) != 0) note(Call::make, open_files[file] = path);
  return file;
}
ssize_t __wrap_write(int file, const void* bytes, size_t size) {
  ssize_t done = __real_write(file, bytes, size);
  if (done > 0 && records && open_files.count(file) > 0)
    note(Call::write, open_files[file],
         std::string(static_cast<const char*>(bytes), static_cast<std::size_t>(done)));
  return done;
}
int __wrap_fsync(int file) {
  std::error_code none;
  std::string path = fs::read_symlink("/proc/self/fd/" + std::to_string(file), none);
  note(fs::is_directory(path, none) ? Call::sync_folder : Call::sync, path);
  return 0;
}
int __wrap_rename(const char* from, const char* to) {
  int done = __real_rename(from, to);
  if (done == 0) note(Call::rename, from, to);
  return done;
}
int __wrap_unlink(const char* path) {
  int done = __real_unlink(path);
  if (done == 0) note(Call::remove, path);
  return done;
}
int __wrap_mkdir(const char* path, mode_t mode) {
  int done = __real_mkdir(path, mode);
  if (done == 0) note(Call::make_directory, path);
  return done;
}
}
// NOLINTEND(bugprone-reserved-identifier)

int main(int argc, char** argv) {
  std::size_t points = 1000;
  unsigned seed = 1;
  for (int i = 1; i + 1 < argc; i += 2) {
    auto value = std::strtoul(argv[i + 1], nullptr, 10);
    if (std::strcmp(argv[i], "--points") == 0) points = value;
    if (std::strcmp(argv[i], "--seed") == 0) seed = static_cast<unsigned>(value);
  }
  std::string base = (fs::is_directory("/dev/shm") ? "/dev/shm" : fs::temp_directory_path().string()) +
                     "/troupe-crashes-XXXXXX";
  if (::mkdtemp(base.data()) == nullptr) return std::perror("crashes"), 1;
  root = base + "/run";
  {
    troupe::Blobs made(root);
  }
  fs::copy(root, base + "/empty", fs::copy_options::recursive);
  records = true;
  auto acknowledged = write_checkpoints();
  records = false;
  std::freopen("/dev/null", "w", stderr);  // Hides the warnings about skipped checkpoints.
  std::mt19937 random(seed);
  std::size_t failures = 0;
  for (std::size_t point = 0; point < points; ++point) {
    std::size_t end = random() % (calls.size() + 1);
    std::string directory = base + "/crashed";
    fs::copy(base + "/empty", directory, fs::copy_options::recursive);
    Disk(end, random).write_to(directory);
    std::uint64_t min = 0, found = newest(directory);
    for (const Acknowledged& one : acknowledged)
      if (one.calls <= end) min = one.step;
    if (found < min && ++failures <= 5)
      std::printf("after call %zu: step %llu was acknowledged, and %llu is the newest\n", end,
                  static_cast<unsigned long long>(min), static_cast<unsigned long long>(found));
    fs::remove_all(directory);
  }
  fs::remove_all(base);
  std::printf("crashes: %zu points of %zu calls, %zu lost a checkpoint\n", points, calls.size(), failures);
  return failures == 0 ? 0 : 1;
}
