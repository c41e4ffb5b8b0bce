#include "gcs/providers/kubernetes/api.h"

#include <fmt/core.h>

#include <fstream>

#include "core/http/curl.h"

namespace troupe::gcs::kubernetes {
namespace {

constexpr long kConnectSeconds = 5, kRequestSeconds = 20;
constexpr std::size_t kMaxBytes = std::size_t{256} << 20;

int should_end(void* flag, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<std::atomic<bool>*>(flag)->load() ? 1 : 0;
}

}  // namespace

Api::~Api() {
  if (handle_ != nullptr) Curl::load()->cleanup(handle_);
}

Result<Answer> Api::ask(const Request& request) {
  if (is_cancelled_) return Error(ErrorKind::cancelled, "the head is shutting down");
  if (std::chrono::steady_clock::now() < silent_until_) return Error(ErrorKind::internal, silence_);
  if (handle_ == nullptr && Curl::load() != nullptr) handle_ = Curl::load()->init();
  if (handle_ == nullptr)
    return Error(ErrorKind::not_found,
                 "Kubernetes needs libcurl.so.4: install your distribution's libcurl package");
  std::string token;
  if (!(std::ifstream(access_.token_file) >> token))
    return Error(ErrorKind::not_found,
                 fmt::format("no token found in {}; set token_file to the token file of a service account",
                             access_.token_file));
  Result<Answer> answer = send(request, token);
  if (!answer) {
    silence_ = answer.error().message;
    silent_until_ = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  }
  return answer;
}

Result<Answer> Api::send(const Request& request, const std::string& token) {
  const Curl& c = *Curl::load();
  Answer answer;
  char why[CURL_ERROR_SIZE] = "";
  std::string url = access_.server + "/api/v1/namespaces/" + access_.space + "/" + request.path;
  curl_slist* headers = c.append(nullptr, ("Authorization: Bearer " + token).c_str());
  headers = c.append(headers, "Content-Type: application/json");
  c.set(handle_, CURLOPT_URL, url.c_str());
  c.set(handle_, CURLOPT_CUSTOMREQUEST, request.method);
  c.set(handle_, CURLOPT_HTTPHEADER, headers);
  c.set(handle_, CURLOPT_USERAGENT, "troupe");
  if (!request.body.empty()) c.set(handle_, CURLOPT_POSTFIELDS, request.body.c_str());
  c.set(handle_, CURLOPT_CAINFO, access_.ca_file.c_str());
  c.set(handle_, CURLOPT_CA_CACHE_TIMEOUT, 0L);                       // The authority is renewed too.
  c.set(handle_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));  // No other authority is trusted.
  // Only with HTTP/1.1 does a timeout also close the dead connection.
  c.set(handle_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  c.set(handle_, CURLOPT_NOSIGNAL, 1L);
  c.set(handle_, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  c.set(handle_, CURLOPT_TIMEOUT, kRequestSeconds);
  c.set(handle_, CURLOPT_NOPROGRESS, 0L);
  c.set(handle_, CURLOPT_XFERINFOFUNCTION, &should_end);
  c.set(handle_, CURLOPT_XFERINFODATA, &is_cancelled_);
  Curl::Body body{answer.body, kMaxBytes};
  c.receive_into(handle_, body);
  c.set(handle_, CURLOPT_ERRORBUFFER, why);
  CURLcode code = c.perform(handle_);
  long sent = 0;
  c.info(handle_, CURLINFO_RESPONSE_CODE, &answer.status);
  c.info(handle_, CURLINFO_REQUEST_SIZE, &sent);
  c.reset(handle_);
  c.free(headers);
  if (code == CURLE_OK) return answer;
  return Error(sent > 0 ? ErrorKind::unavailable : ErrorKind::internal,
               fmt::format("no response from {}: {}; check server and ca_file", access_.server, why));
}

}  // namespace troupe::gcs::kubernetes
