#include "core/s3/transfer.h"

#include <algorithm>

#include "core/http/curl.h"
#include "core/http/message.h"
#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

constexpr long kConnectSeconds = 10;
constexpr long kSilenceSeconds = 30;

std::size_t take_header(char* bytes, std::size_t, std::size_t size, void* to) {
  auto& answer = *static_cast<Answer*>(to);
  std::string_view line(bytes, size);
  std::size_t colon = line.find(':');
  if (colon == std::string_view::npos) return size;
  std::string_view name = line.substr(0, colon);
  std::string_view value = text::trim(line.substr(colon + 1));
  if (equals_ignoring_case(name, "etag")) answer.etag = value;
  if (equals_ignoring_case(name, "x-amz-bucket-region")) answer.bucket_region = value;
  return size;
}

std::size_t give_body(char* to, std::size_t one, std::size_t count, void* from) {
  auto& left = *static_cast<std::string_view*>(from);
  std::size_t size = std::min(one * count, left.size());
  std::copy_n(left.begin(), size, to);
  left.remove_prefix(size);
  return size;
}

// `body` must outlive the transfer, which consumes it.
void set_method(const Curl& curl, CURL* handle, const char* name, std::string_view& body) {
  std::string_view method = name;
  auto size = static_cast<curl_off_t>(body.size());
  if (method == "PUT") {
    curl.set(handle, CURLOPT_UPLOAD, 1L);
    curl.set(handle, CURLOPT_READFUNCTION, &give_body);
    curl.set(handle, CURLOPT_READDATA, &body);
    curl.set(handle, CURLOPT_INFILESIZE_LARGE, size);
  } else if (method == "POST") {
    curl.set(handle, CURLOPT_POSTFIELDSIZE_LARGE, size);
    curl.set(handle, CURLOPT_POSTFIELDS, body.empty() ? "" : body.data());
  } else if (method == "HEAD") {
    curl.set(handle, CURLOPT_NOBODY, 1L);
  } else if (method != "GET") {
    curl.set(handle, CURLOPT_CUSTOMREQUEST, name);
  }
}

}  // namespace

Result<std::unique_ptr<Transfer>> Transfer::create() {
  if (Curl::load() == nullptr)
    return Error(ErrorKind::unavailable,
                 "S3 needs libcurl.so.4: install your distribution's libcurl package");
  CURL* handle = Curl::load()->init();
  if (handle == nullptr)
    return Error(ErrorKind::resource_exhausted, "cannot initialize libcurl: out of memory");
  return std::unique_ptr<Transfer>(new Transfer(handle));
}

Transfer::~Transfer() { Curl::load()->cleanup(handle_); }

Result<Answer> Transfer::perform(const HttpCall& call) {
  const Curl& curl = *Curl::load();
  curl.reset(handle_);
  curl_slist* headers = nullptr;
  for (const std::string& header : call.headers) headers = curl.append(headers, header.c_str());
  curl.set(handle_, CURLOPT_URL, call.url.c_str());
  curl.set(handle_, CURLOPT_HTTPHEADER, headers);
  curl.set(handle_, CURLOPT_NOSIGNAL, 1L);
  // A key may contain "." and ".." segments, which curl would otherwise resolve to another key.
  curl.set(handle_, CURLOPT_PATH_AS_IS, 1L);
  curl.set(handle_, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  curl.set(handle_, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl.set(handle_, CURLOPT_LOW_SPEED_TIME, kSilenceSeconds);
  curl.set(handle_, CURLOPT_TIMEOUT, static_cast<long>(call.limit.count()));
  curl.set(handle_, CURLOPT_FILETIME, 1L);
  if (call.bypasses_proxy) curl.set(handle_, CURLOPT_PROXY, "");

  Answer answer;
  Curl::Body body{answer.body, call.max_response_bytes};
  curl.receive_into(handle_, body);
  curl.set(handle_, CURLOPT_HEADERFUNCTION, &take_header);
  curl.set(handle_, CURLOPT_HEADERDATA, &answer);
  std::string_view upload = call.body;
  set_method(curl, handle_, call.method, upload);
  CURLcode done = curl.perform(handle_);
  curl.free(headers);
  if (done != CURLE_OK) return Error(ErrorKind::unavailable, curl.describe(done));

  long status = 0;
  curl_off_t modified = -1;
  curl.info(handle_, CURLINFO_RESPONSE_CODE, &status);
  curl.info(handle_, CURLINFO_FILETIME_T, &modified);
  answer.status = static_cast<int>(status);
  answer.modified = std::max<std::int64_t>(modified, 0);
  return answer;
}

}  // namespace troupe::s3
