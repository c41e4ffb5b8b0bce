#include "gcs/providers/kubernetes/api.h"

#include <curl/curl.h>
#include <dlfcn.h>

#include <fstream>

namespace troupe::gcs::kubernetes {
namespace {

constexpr long kConnectSeconds = 5, kRequestSeconds = 20;
constexpr std::size_t kMostBytes = std::size_t{256} << 20;

struct Curl {
  void* library = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  template <class F>
  F* load(const char* name) const {
    return library == nullptr ? nullptr : reinterpret_cast<F*>(::dlsym(library, name));
  }
  decltype(&curl_easy_init) init = load<decltype(curl_easy_init)>("curl_easy_init");
  decltype(&curl_easy_setopt) set = load<decltype(curl_easy_setopt)>("curl_easy_setopt");
  decltype(&curl_easy_perform) perform = load<decltype(curl_easy_perform)>("curl_easy_perform");
  decltype(&curl_easy_getinfo) info = load<decltype(curl_easy_getinfo)>("curl_easy_getinfo");
  decltype(&curl_easy_reset) reset = load<decltype(curl_easy_reset)>("curl_easy_reset");
  decltype(&curl_easy_cleanup) cleanup = load<decltype(curl_easy_cleanup)>("curl_easy_cleanup");
  decltype(&curl_slist_append) append = load<decltype(curl_slist_append)>("curl_slist_append");
  decltype(&curl_slist_free_all) free = load<decltype(curl_slist_free_all)>("curl_slist_free_all");
};

const Curl& curl() {
  static const Curl loaded;
  return loaded;
}

std::size_t receive(char* bytes, std::size_t, std::size_t size, void* to) {
  auto& body = *static_cast<std::string*>(to);
  if (body.size() + size > kMostBytes) return 0;
  body.append(bytes, size);
  return size;
}

int should_end(void* flag, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<std::atomic<bool>*>(flag)->load() ? 1 : 0;
}

}  // namespace

Api::~Api() {
  if (handle_ != nullptr) curl().cleanup(handle_);
}

Result<Answer> Api::ask(const Request& request) {
  if (is_cancelled_) return Error(ErrorKind::cancelled, "the head ends");
  if (std::chrono::steady_clock::now() < silent_until_) return Error(ErrorKind::internal, silence_);
  if (handle_ == nullptr && curl().init != nullptr) handle_ = curl().init();
  if (handle_ == nullptr)
    return Error(ErrorKind::not_found, "Kubernetes needs libcurl.so.4: install the package libcurl4");
  std::string token;
  if (!(std::ifstream(access_.token_file) >> token))
    return Error(ErrorKind::not_found, "there is no token in " + access_.token_file +
                                           ": name the file of a service account's as token_file");
  Result<Answer> answer = send(request, token);
  if (!answer) {
    silence_ = answer.error().message;
    silent_until_ = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  }
  return answer;
}

Result<Answer> Api::send(const Request& request, const std::string& token) {
  const Curl& c = curl();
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
  c.set(handle_, CURLOPT_CA_CACHE_TIMEOUT, 0L);                       // it is renewed too
  c.set(handle_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));  // no other authority counts
  // Only there does a request that timed out take its dead connection along.
  c.set(handle_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  c.set(handle_, CURLOPT_NOSIGNAL, 1L);
  c.set(handle_, CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
  c.set(handle_, CURLOPT_TIMEOUT, kRequestSeconds);
  c.set(handle_, CURLOPT_NOPROGRESS, 0L);
  c.set(handle_, CURLOPT_XFERINFOFUNCTION, &should_end);
  c.set(handle_, CURLOPT_XFERINFODATA, &is_cancelled_);
  c.set(handle_, CURLOPT_WRITEFUNCTION, &receive);
  c.set(handle_, CURLOPT_WRITEDATA, &answer.body);
  c.set(handle_, CURLOPT_ERRORBUFFER, why);
  CURLcode code = c.perform(handle_);
  long sent = 0;
  c.info(handle_, CURLINFO_RESPONSE_CODE, &answer.status);
  c.info(handle_, CURLINFO_REQUEST_SIZE, &sent);
  c.reset(handle_);
  c.free(headers);
  if (code == CURLE_OK) return answer;
  return Error(sent > 0 ? ErrorKind::unavailable : ErrorKind::internal,
               "no answer from " + access_.server + ": " + why + "; are server and ca_file right?");
}

}  // namespace troupe::gcs::kubernetes
