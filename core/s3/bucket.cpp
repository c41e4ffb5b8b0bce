#include "core/s3/bucket.h"

#include <fmt/core.h>

#include <atomic>
#include <ctime>

#include "core/base/concurrently.h"
#include "core/base/log.h"
#include "core/blobs/hash.h"
#include "core/os/files.h"

namespace troupe::s3 {
namespace {

constexpr const char* kBucketFormat = "troupe blobs 1\n";
constexpr std::uint64_t kMaxBytes = 5'000'000'000;                  // The limit of one upload.
constexpr std::int64_t kMinAgeToCollect = std::int64_t{24} * 3600;  // In seconds.
constexpr std::size_t kFewBlobs = 4;                                // Up to this count, listing is slower.
// An empty object whose key is a blob's with this suffix records when that blob was last added.
constexpr const char* kReusedSuffix = ".reused";

std::string key_of(const std::string& blob) { return "files/" + blob.substr(0, 2) + "/" + blob.substr(2); }

std::string blob_of(const std::string& key) {
  return key.size() < 66 ? "" : key.substr(key.size() - 65, 2) + key.substr(key.size() - 62);
}

// Returns whether it has deleted the object, which it spares if that was added after `cutoff`. It looks at
// the last moment, because an object can be added again during a collection.
Result<bool> delete_if_older(Client& client, const std::string& key, std::optional<std::int64_t> cutoff) {
  for (const std::string& evidence : {key, key + kReusedSuffix}) {
    if (!cutoff) break;
    auto there = client.ask({"HEAD", evidence, {}, {}, {}, {}});
    if (!there) return there.error();
    if (there->status == 200 && there->modified > *cutoff) return false;
  }
  auto gone = client.ask({"DELETE", key, {}, {}, {}, {}});
  if (!gone) return gone.error();
  return true;
}

}  // namespace

Result<std::shared_ptr<const Bucket>> Bucket::open(const std::string& address) {
  auto client = Client::connect(address);
  if (!client) return client.error();
  std::shared_ptr<const Bucket> out(new Bucket(*client));
  auto format = out->text_of("format");
  // A gateway to a file system can show an empty object while another process writes it.
  if (format && format->empty()) format = Error(ErrorKind::not_found, "the format has not been written");
  if (format && *format != kBucketFormat)
    return Error(ErrorKind::mismatch, address + " was written by another version of Troupe: " + *format);
  if (format) return out;
  if (format.error().kind != ErrorKind::not_found) return format.error();
  auto written = (*client)->ask({"PUT", "format", {}, kBucketFormat, {}, {}});
  if (!written) return written.error();
  if (written->status == 404)
    return Error(ErrorKind::not_found, fmt::format("bucket {} not found", (*client)->address().bucket));
  if (out->ignores_conditions())
    log(Level::warning, fmt::format("the store of {} ignores conditional writes, so two programs that write "
                                    "there at the same moment can overwrite each other",
                                    address));
  return out;
}

bool Bucket::ignores_conditions() const {
  std::call_once(probed_, [this] {
    auto again = client_->ask({"PUT", "format", {}, kBucketFormat, {}, "If-None-Match: *"});
    ignores_conditions_ = again && again->status == 200;
  });
  return ignores_conditions_;
}

Result<std::string> Bucket::text_of(const std::string& key, std::string* etag) const {
  auto answer = client_->ask({"GET", key, {}, {}, {}, {}});
  if (!answer) return answer.error();
  if (answer->status != 200)
    return Error(ErrorKind::not_found,
                 fmt::format("{} not found in s3://{}", key, client_->address().bucket));
  if (etag != nullptr) *etag = answer->etag;
  return std::move(answer->body);
}

// An existing blob is not uploaded again if it is too recent to be collected before it gets a name. A
// gateway that ignores conditions, as rclone's does, may also delete a blob if its second upload is cut
// short, so there the reuse is recorded beside the blob.
Result<std::string> Bucket::add(std::string_view bytes) const {
  if (bytes.size() > kMaxBytes)
    return Error(ErrorKind::invalid_argument,
                 fmt::format("a blob in S3 must be at most 5 GB, got {} bytes", bytes.size()));
  std::string blob = hash_of(bytes);
  auto there = client_->ask({"HEAD", key_of(blob), {}, {}, {}, {}});
  if (!there) return there.error();
  bool is_recent = there->modified > std::time(nullptr) - kMinAgeToCollect / 2;
  if (there->status == 200 && !is_recent && ignores_conditions()) {
    auto marked = client_->ask({"PUT", key_of(blob) + kReusedSuffix, {}, {}, {}, {}});
    if (!marked) return marked.error();
    there = client_->ask({"HEAD", key_of(blob), {}, {}, {}, {}});  // It may have been collected meanwhile.
    if (!there) return there.error();
    is_recent = true;
  }
  if (there->status == 200 && is_recent) return blob;
  auto written = client_->ask({"PUT", key_of(blob), {}, bytes, blob, {}});
  if (!written) return written.error();
  if (written->status != 200) return Error(ErrorKind::not_found, "the bucket no longer exists");
  return blob;
}

Result<std::string> Bucket::add_file(const std::string& path) const {
  auto bytes = read_file(path);
  return bytes ? add(*bytes) : bytes;
}

bool Bucket::has(const std::string& blob) const { return is_hash(blob) && expect({blob}); }

Result<std::string> Bucket::read(const std::string& blob) const {
  if (!is_hash(blob))
    return Error(ErrorKind::invalid_argument, fmt::format("invalid blob hash \"{}\"", blob));
  auto bytes = text_of(key_of(blob));
  if (bytes && hash_of(*bytes) != blob)
    return Error(ErrorKind::mismatch,
                 fmt::format("blob {} in s3://{} is corrupt: its content does not match its hash", blob,
                             client_->address().bucket));
  return bytes;
}

// Fails with not_found if a blob is missing.
Result<void> Bucket::expect(const std::vector<std::string>& blobs) const {
  auto missing = [&](const std::string& blob) {
    return Error(ErrorKind::not_found,
                 fmt::format("blob {} not found in s3://{}", blob, client_->address().bucket));
  };
  if (blobs.size() <= kFewBlobs) {
    for (const std::string& blob : blobs) {
      auto there = client_->ask({"HEAD", key_of(blob), {}, {}, {}, {}});
      if (!there) return there.error();
      if (there->status != 200) return missing(blob);
    }
    return {};
  }
  auto all = objects("files/");
  if (!all) return all.error();
  std::set<std::string> known;
  for (const Object& one : *all) known.insert(blob_of(one.key));
  for (const std::string& blob : blobs)
    if (known.count(blob) == 0) return missing(blob);
  return {};
}

Result<std::vector<Object>> Bucket::objects(const std::string& directory) const {
  const Address& address = client_->address();
  std::string before = address.prefix.empty() ? "" : address.prefix + "/";
  auto all = list_objects(*client_, before + directory);
  if (!all) return all;
  for (Object& one : *all) one.key.erase(0, before.size());
  return all;
}

Result<std::uint64_t> Bucket::collect(const std::vector<std::string>& at_once) const {
  auto files = objects("files/"), names = objects("names/");  // Files first, as names may be added meanwhile.
  if (!files) return files.error();
  if (!names) return names.error();
  std::set<std::string> kept, now(at_once.begin(), at_once.end());
  for (const Object& one : *names) {
    auto text = text_of(one.key);
    if (!text && text.error().kind != ErrorKind::not_found) return text.error();
    std::istringstream lines(text ? *text : "");
    for (std::string line; std::getline(lines, line);) kept.insert(line);
  }
  std::int64_t cutoff = std::time(nullptr) - kMinAgeToCollect;
  std::erase_if(*files, [&](const Object& one) {
    if (one.key.ends_with(kReusedSuffix)) return one.modified > cutoff;
    std::string blob = blob_of(one.key);
    return !is_hash(blob) || kept.count(blob) > 0 || (now.count(blob) == 0 && one.modified > cutoff);
  });
  std::atomic<std::uint64_t> sum{0};
  std::atomic<bool> has_failed{false};
  std::optional<Error> failure;
  for_each_concurrently(files->size(), kConcurrentRemoteRequests, [&](std::size_t i) {
    if (has_failed) return;
    const Object& one = (*files)[i];
    auto gone = delete_if_older(*client_, one.key,
                                now.contains(blob_of(one.key)) ? std::nullopt : std::optional(cutoff));
    if (!gone && !has_failed.exchange(true)) failure = gone.error();
    if (gone && *gone) sum += one.size;
  });
  if (failure) return *failure;
  return sum.load();
}

}  // namespace troupe::s3
