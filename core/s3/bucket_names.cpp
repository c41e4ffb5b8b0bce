// The names in a bucket. Each is an object that lists its blob and that blob's dependencies.
#include <fmt/core.h>

#include <algorithm>

#include "core/blobs/names.h"
#include "core/s3/bucket.h"

namespace troupe::s3 {
namespace {

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

}  // namespace

Result<void> Bucket::bind(const std::string& name, const std::string& blob,
                          const std::optional<std::string>& before,
                          const std::vector<std::string>& needed) const {
  auto path = to_path(name);
  if (!path) return path.error();
  std::vector<std::string> all = {blob};
  all.insert(all.end(), needed.begin(), needed.end());
  if (auto there = expect(all); !there) return there;
  std::string condition;
  if (before) {
    std::string etag;
    auto now = text_of("names/" + *path, &etag);
    if (!now && now.error().kind != ErrorKind::not_found) return now.error();
    if ((now ? first_line(*now) : "") != *before)
      return Error(ErrorKind::already_exists,
                   fmt::format("{} was modified concurrently by another writer", name));
    if (now && etag.empty())
      return Error(
          ErrorKind::mismatch,
          fmt::format("cannot update {} safely, because the store returned no ETag header for it", name));
    condition = now ? "If-Match: " + etag : "If-None-Match: *";
  }
  std::string text;
  for (const std::string& one : all) (text += text.empty() ? "" : "\n") += one;
  auto written = client_->ask({"PUT", "names/" + *path, {}, text, {}, condition});
  if (!written) return written.error();
  if (written->status < 300) return {};
  if (!before)
    return Error(ErrorKind::not_found, fmt::format("bucket {} no longer exists", client_->address().bucket));
  if (written->is_repeated) {  // The first attempt's own write may have failed the condition.
    auto now = text_of("names/" + *path);
    if (!now && now.error().kind != ErrorKind::not_found) return now.error();
    if (now && *now == text) return {};
  }
  return Error(ErrorKind::already_exists,
               fmt::format("{} was modified concurrently by another writer", name));
}

Result<void> Bucket::unbind(const std::string& name) const {
  auto path = to_path(name);
  if (!path) return path.error();
  if (auto there = text_of("names/" + *path); !there) return there.error();
  auto gone = client_->ask({"DELETE", "names/" + *path, {}, {}, {}, {}});
  return gone ? Result<void>() : gone.error();
}

Result<std::string> Bucket::find(const std::string& name) const {
  auto path = to_path(name);
  if (!path) return path.error();
  auto text = text_of("names/" + *path);
  if (!text) return text;
  return first_line(*text);
}

Result<std::vector<std::pair<std::string, std::string>>> Bucket::list(const std::string& directory) const {
  auto path = to_path(directory);
  if (!path) return path.error();
  auto all = objects("names/" + *path + "/");
  if (!all) return all.error();
  std::vector<std::pair<std::string, std::string>> out;
  for (const Object& one : *all) {
    auto text = text_of(one.key);
    if (!text && text.error().kind != ErrorKind::not_found) return text.error();
    if (text) out.emplace_back(from_path(one.key.substr(6)), first_line(*text));
  }
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace troupe::s3
