#include "core/control/directory_transfer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <filesystem>

#include "core/cluster/job_spec.h"
#include "core/control/kj_error.h"
#include "core/os/files.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;
using PieceKind = wire::FilePiece::Kind;

struct FilePiece {
  std::string path;
  PieceKind kind = PieceKind::FILE;
  std::string bytes;
};

// Runs work that throws the exceptions of std::filesystem, or a kj::Exception.
template <class Work>
auto run_on_files(Background& thread, Work work) {
  using Value = std::invoke_result_t<Work>;
  auto outcome = thread.run<Result<Value>>([work = std::move(work)]() -> Result<Value> {
    try {
      return work();
    } catch (const fs::filesystem_error& failure) {
      return system_error(failure.code().value(), "cannot access " + failure.path1().string());
    } catch (const kj::Exception& failure) {
      return error_of(failure);
    }
  });
  return outcome.then([](Result<Value>&& result) {
    if (!result) kj::throwFatalException(kj_exception(result.error()));
    return std::move(*result);
  });
}

[[noreturn]] void fail_to_write(const fs::path& path) {
  throw kj_exception(system_error(errno, "cannot write " + path.string()));
}

class DirectoryReader {
 public:
  DirectoryReader(fs::path root, std::optional<Account> account)
      : root_(std::move(root)), account_(std::move(account)) {}

  std::vector<FilePiece> next() {
    constexpr std::size_t kBatchBytes = 1 << 20, kBytesPerPiece = 1024;
    FileAccessAs as_owner(account_);
    if (!std::exchange(has_listed_, true)) {
      for (const fs::directory_entry& entry : fs::recursive_directory_iterator(root_))
        if (entry.is_symlink() || entry.is_regular_file()) files_.push_back(entry.path());
    }
    std::vector<FilePiece> pieces;
    for (std::size_t size = 0; size < kBatchBytes && !files_.empty();) {
      pieces.push_back(read_piece(files_.front(), kBatchBytes));
      size += kBytesPerPiece + pieces.back().bytes.size();
      offset_ = pieces.back().bytes.size() == kBatchBytes ? offset_ + kBatchBytes : 0;
      if (offset_ == 0) files_.pop_front();
    }
    return pieces;
  }

 private:
  FilePiece read_piece(const fs::path& file, std::size_t max_bytes) const {
    std::string name = file.lexically_relative(root_);
    if (fs::is_symlink(file)) return {name, PieceKind::LINK, fs::read_symlink(file)};
    auto bytes = read_file_part(file, offset_, max_bytes);
    if (!bytes) throw kj_exception(bytes.error());
    bool runs = (fs::status(file).permissions() & fs::perms::owner_exec) != fs::perms::none;
    return {name, runs ? PieceKind::EXECUTABLE : PieceKind::FILE, std::move(*bytes)};
  }

  fs::path root_;
  std::optional<Account> account_;
  bool has_listed_ = false;
  std::deque<fs::path> files_;  // Those that remain.
  std::uint64_t offset_ = 0;    // In the first of them.
};

class DirectoryServer final : public wire::DirectorySource::Server {
 public:
  DirectoryServer(std::shared_ptr<Background> thread, std::shared_ptr<DirectoryReader> reader)
      : thread_(std::move(thread)), reader_(std::move(reader)) {}

  kj::Promise<void> read(ReadContext context) override {
    auto next = run_on_files(*thread_, [reader = reader_] { return reader->next(); });
    return next.then([context](const std::vector<FilePiece>& pieces) mutable {
      auto list = context.getResults().initPieces(static_cast<unsigned>(pieces.size()));
      for (unsigned i = 0; i < list.size(); ++i) {
        list[i].setPath(pieces[i].path.c_str());
        list[i].setKind(pieces[i].kind);
        list[i].setBytes(data_of(pieces[i].bytes));
      }
    });
  }

 private:
  std::shared_ptr<Background> thread_;
  std::shared_ptr<DirectoryReader> reader_;
};

class DirectoryWriter {
 public:
  explicit DirectoryWriter(const std::string& path) : path_(fs::absolute(path + "/").parent_path()) {}
  ~DirectoryWriter() {
    if (std::error_code ignored; !partial_.empty()) fs::remove_all(partial_, ignored);
  }
  DirectoryWriter(const DirectoryWriter&) = delete;
  DirectoryWriter& operator=(const DirectoryWriter&) = delete;

  // Returns whether the directory is complete, which an empty list means.
  bool add(const std::vector<FilePiece>& pieces) {
    if (partial_.empty()) {
      fs::create_directories(path_.parent_path());
      // A directory that exists cannot always be replaced: it may be a mount point or a working directory.
      std::string name = (fs::is_directory(path_) ? path_ : path_.parent_path()) / ".partial-XXXXXX";
      if (::mkdtemp(name.data()) == nullptr) fail_to_write(path_);
      partial_ = name;
    }
    for (const FilePiece& piece : pieces) add(piece);
    if (pieces.empty()) finish();
    return pieces.empty();
  }

 private:
  void add(const FilePiece& piece) {
    const fs::path name = fs::path(piece.path).lexically_normal();
    if (name.empty() || name.is_absolute() || *name.begin() == "..") {
      throw kj_exception(Error(ErrorKind::invalid_argument,
                               fmt::format("the path {} is outside of its directory", piece.path)));
    }
    const fs::path path = partial_ / name;
    fs::create_directories(path.parent_path());
    if (piece.kind == PieceKind::LINK) return links_.push_back({path, piece.kind, piece.bytes});
    const mode_t mode = piece.kind == PieceKind::EXECUTABLE ? 0777 : kSharedFileMode;
    UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, mode));
    if (!file || !write_fully(file.get(), piece.bytes)) fail_to_write(path_ / name);
  }

  // The links are created last, so that nothing is written through them.
  void finish() {
    for (const FilePiece& link : links_) fs::create_symlink(link.bytes, link.path);
    UniqueFd directory(::open(partial_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory || ::syncfs(directory.get()) != 0) fail_to_write(path_);
    const fs::path parent = partial_.parent_path();
    if (parent == path_) {
      for (const fs::path& entry : std::vector<fs::path>(fs::directory_iterator(partial_), {}))
        fs::rename(entry, path_ / entry.filename());
      fs::remove(partial_);
    } else {
      fs::rename(partial_, path_);
    }
    partial_.clear();
    if (auto synced = sync_path(parent); !synced) throw kj_exception(synced.error());
  }

  fs::path path_, partial_;
  std::vector<FilePiece> links_;
};

kj::Promise<void> receive_pieces(const std::shared_ptr<Background>& thread,
                                 wire::DirectorySource::Client source,
                                 const std::shared_ptr<DirectoryWriter>& writer) {
  auto written = source.readRequest().send().then([thread, writer](auto&& response) {
    std::vector<FilePiece> pieces;
    for (auto piece : response.getPieces())
      pieces.push_back({piece.getPath(), piece.getKind(), bytes_of(piece.getBytes())});
    return run_on_files(*thread, [writer, pieces = std::move(pieces)] { return writer->add(pieces); });
  });
  return written.then([thread, source, writer](bool is_complete) mutable {
    return is_complete ? kj::Promise<void>(kj::READY_NOW) : receive_pieces(thread, source, writer);
  });
}

}  // namespace

kj::Promise<std::vector<KeptDirectory>> serve_directories(const std::shared_ptr<Background>& thread,
                                                          const std::string& parent, const std::string& node,
                                                          const std::optional<Account>& account) {
  auto listed = run_on_files(*thread, [parent, account] {
    FileAccessAs as_owner(account);
    std::vector<fs::path> paths;
    if (!fs::exists(parent)) return paths;
    for (const fs::directory_entry& entry : fs::directory_iterator(parent))
      if (entry.is_directory() && !entry.path().filename().native().starts_with('.')) paths.push_back(entry);
    std::ranges::sort(paths);
    return paths;
  });
  return listed.then([thread, node, account](const std::vector<fs::path>& paths) {
    std::vector<KeptDirectory> directories;
    directories.reserve(paths.size());
    for (const fs::path& path : paths) {
      directories.push_back(
          {path.filename(), node, path,
           kj::heap<DirectoryServer>(thread, std::make_shared<DirectoryReader>(path, account))});
    }
    return directories;
  });
}

void write_kept_directories(capnp::List<wire::KeptDirectory>::Builder to, std::vector<KeptDirectory>& from) {
  for (unsigned i = 0; i < to.size(); ++i) {
    to[i].setName(from[i].name.c_str());
    to[i].setNode(from[i].node.c_str());
    to[i].setPath(from[i].path.c_str());
    to[i].setSource(from[i].source);
  }
}

std::vector<KeptDirectory> read_kept_directories(capnp::List<wire::KeptDirectory>::Reader from) {
  std::vector<KeptDirectory> directories;
  for (auto one : from) {
    std::string name = one.getName();
    // The name becomes a part of a path.
    if (!name.empty() && !name.starts_with('.') && !name.contains('/'))
      directories.push_back({std::move(name), one.getNode(), one.getPath(), one.getSource()});
  }
  return directories;
}

kj::Promise<void> receive_directory(const std::shared_ptr<Background>& thread,
                                    wire::DirectorySource::Client source, const std::string& path) {
  return receive_pieces(thread, kj::mv(source), std::make_shared<DirectoryWriter>(path));
}

}  // namespace troupe
