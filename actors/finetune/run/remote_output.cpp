#include "actors/finetune/run/remote_output.h"

#include <fmt/format.h>

#include "actors/data/read/s3_inputs.h"
#include "actors/finetune/io/files.h"
#include "actors/support/checked.h"
#include "core/base/concurrently.h"
#include "core/os/files.h"
#include "core/s3/listing.h"
#include "core/s3/values.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMinPartSize = 16 << 20;
// libcurl would declare the body of a POST request to be a form.
constexpr const char* kBinaryContent = "Content-Type: application/octet-stream";

}  // namespace

RemoteOutput::RemoteOutput(const std::string& url, fs::path local)
    : client_(checked(s3::Client::connect("s3://" + data::S3Location(url).bucket))),
      url_(url + "/"),
      prefix_(data::S3Location(url_).key),
      local_(std::move(local)) {}

s3::Answer RemoteOutput::ask(const s3::Request& request) const {
  s3::Answer answer = checked(client_->ask(request));
  if (answer.status >= 300)
    throw_failure(
        Error(ErrorKind::unavailable, fmt::format("{} of {} in {} returned the HTTP status {}",
                                                  request.method, request.key, url_, answer.status)));
  return answer;
}

bool RemoteOutput::has_model() const {
  return !checked(s3::list_objects(*client_, prefix_ + "model/")).empty() ||
         !checked(s3::list_objects(*client_, prefix_ + "adapter/")).empty();
}

void RemoteOutput::restore_metrics() const {
  const char* name = "metrics.jsonl";
  s3::Answer answer = checked(client_->ask({"GET", prefix_ + name, {}, {}, {}, {}}));
  bool is_longer = !fs::exists(local_ / name) || answer.body.size() > fs::file_size(local_ / name);
  if (answer.status < 300 && is_longer) write_text_file(local_ / name, answer.body);
}

void RemoteOutput::upload_parts(const std::string& name, const std::string& upload_id) const {
  constexpr std::uint64_t kMaxParts = 10000;
  constexpr std::size_t kConcurrentParts = 8;
  std::uint64_t size = fs::file_size(local_ / name);
  std::uint64_t part_size = std::max(kMinPartSize, size / kMaxParts + 1);
  std::vector<std::string> parts((size + part_size - 1) / part_size);
  for_each_concurrently(parts.size(), kConcurrentParts, [&](std::size_t i) {
    std::string bytes = checked(read_file_part(local_ / name, i * part_size, part_size));
    s3::Answer answer = ask({"PUT",
                             prefix_ + name,
                             {{"partNumber", std::to_string(i + 1)}, {"uploadId", upload_id}},
                             bytes,
                             {},
                             {}});
    parts[i] = fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", i + 1, answer.etag);
  });
  std::string list =
      fmt::format("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", fmt::join(parts, ""));
  // This request can fail after the status 200 has been sent.
  s3::Answer answer = ask({"POST", prefix_ + name, {{"uploadId", upload_id}}, list, {}, kBinaryContent});
  if (s3::xml_text(answer.body, "ETag").empty())
    throw_failure(Error(ErrorKind::unavailable, fmt::format("cannot complete {}{}: {}", url_, name,
                                                            s3::xml_text(answer.body, "Message"))));
}

// One request carries at most 5 GB, which the weights can exceed.
void RemoteOutput::upload_file(const std::string& name) const {
  if (fs::file_size(local_ / name) <= kMinPartSize) {
    ask({"PUT", prefix_ + name, {}, checked(read_file(local_ / name)), {}, {}});
    return;
  }
  std::string id =
      s3::xml_text(ask({"POST", prefix_ + name, {{"uploads", ""}}, {}, {}, kBinaryContent}).body, "UploadId");
  try {
    upload_parts(name, id);
  } catch (const Failure&) {
    (void)client_->ask({"DELETE", prefix_ + name, {{"uploadId", id}}, {}, {}, {}});
    throw;
  }
}

void RemoteOutput::upload() const {
  checked(client_->ask({"DELETE", prefix_ + "result.json", {}, {}, {}, {}}));
  for (const char* directory : {"model", "adapter", "tensorboard"}) {
    if (!fs::exists(local_ / directory)) continue;
    for (const auto& entry : fs::recursive_directory_iterator(local_ / directory))
      if (entry.is_regular_file()) upload_file(entry.path().lexically_relative(local_));
  }
  for (const char* name : {"metrics.jsonl", "result.json"})
    if (fs::exists(local_ / name)) upload_file(name);
}

}  // namespace troupe::finetune
