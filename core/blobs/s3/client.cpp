#include "core/blobs/s3/client.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "core/blobs/hash.h"
#include "core/http/curl.h"

namespace troupe::s3 {
namespace {

constexpr long kConnect = 10, kSilence = 30;  // seconds
constexpr int kTimes = 5;
constexpr std::chrono::milliseconds kPause{200};  // doubled each time
constexpr std::size_t kMostAnswer = std::size_t{6} << 30;

std::size_t take_header(char* bytes, std::size_t, std::size_t size, void* to) {
  std::string line(bytes, size);
  std::transform(line.begin(), line.begin() + static_cast<std::ptrdiff_t>(std::min<std::size_t>(size, 5)),
                 line.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (line.rfind("etag:", 0) == 0) {
    line.erase(0, line.find_first_not_of(' ', 5));
    line.erase(line.find_last_not_of(" \r\n") + 1);
    *static_cast<std::string*>(to) = line;
  }
  return size;
}

struct Upload {
  std::string_view left;
};

std::size_t give_body(char* to, std::size_t one, std::size_t count, void* from) {
  std::string_view& left = static_cast<Upload*>(from)->left;
  std::size_t size = std::min(one * count, left.size());
  std::copy_n(left.begin(), size, to);
  left.remove_prefix(size);
  return size;
}

// What <Message> of an error says.
std::string reason(const std::string& body) {
  std::size_t from = body.find("<Message>"), to = body.find("</Message>");
  if (from == std::string::npos || to == std::string::npos) return {};
  return ": " + body.substr(from + 9, std::min<std::size_t>(to - from - 9, 300));
}

// 409: two conditional changes have met.
bool may_pass(int status) { return status == 0 || status == 409 || status == 429 || status >= 500; }

}  // namespace

Result<std::shared_ptr<Client>> Client::connect(Address address) {
  if (Curl::load() == nullptr)
    return Error(ErrorKind::unavailable, "S3 needs libcurl.so.4: install the package libcurl4");
  std::shared_ptr<Client> out(new Client(std::move(address)));
  out->handle_ = Curl::load()->init();
  if (out->handle_ == nullptr)
    return Error(ErrorKind::resource_exhausted, "cannot initialize libcurl: out of memory");
  return out;
}

Client::~Client() {
  if (handle_ != nullptr) Curl::load()->cleanup(handle_);
}

Result<Answer> Client::ask(const Request& request) {
  std::lock_guard locked(mutex_);
  std::string hash = request.hash.empty() ? hash_of(request.body) : request.hash;
  auto pause = kPause;
  for (int time = 1;; ++time, pause *= 2) {
    auto answer = ask_once(request, hash);
    int status = answer ? answer->status : 0;
    if (answer && !may_pass(status)) {
      answer->is_repeated = time > 1;
      if (status < 300 || status == 404 || status == 412) return answer;
      std::string what = fmt::format("s3://{} at {} rejected the request with HTTP status {}{}",
                                     address_.bucket, address_.endpoint, status, reason(answer->body));
      bool is_key = status == 401 || status == 403;
      return Error(is_key ? ErrorKind::unauthenticated : ErrorKind::invalid_argument, what);
    }
    if (time == kTimes) {
      if (!answer) return answer;
      return Error(ErrorKind::unavailable,
                   fmt::format("s3://{} at {} returned HTTP status {}{}", address_.bucket, address_.endpoint,
                               status, reason(answer->body)));
    }
    std::this_thread::sleep_for(pause);
  }
}

Result<Answer> Client::ask_once(const Request& request, const std::string& hash) {
  const Curl& c = *Curl::load();
  c.reset(handle_);
  std::string url = address_.endpoint + "/" + encoded(address_.bucket, false);
  if (!request.key.empty())
    url += "/" + encoded(address_.prefix.empty() ? request.key : address_.prefix + "/" + request.key, true);
  if (!request.fields.empty()) url += "?" + query(request.fields);
  std::string signing = "aws:amz:" + address_.region + ":s3";
  std::string user = address_.key + ":" + address_.secret;
  std::vector<std::string> headers = {"x-amz-content-sha256: " + hash};
  if (!address_.token.empty()) headers.push_back("x-amz-security-token: " + address_.token);
  if (!request.condition.empty()) headers.push_back(request.condition);
  curl_slist* list = nullptr;
  for (const std::string& header : headers) list = c.append(list, header.c_str());

  Answer answer;
  Upload upload{request.body};
  c.set(handle_, CURLOPT_URL, url.c_str());
  c.set(handle_, CURLOPT_AWS_SIGV4, signing.c_str());
  c.set(handle_, CURLOPT_USERPWD, user.c_str());
  c.set(handle_, CURLOPT_HTTPHEADER, list);
  c.set(handle_, CURLOPT_NOSIGNAL, 1L);
  c.set(handle_, CURLOPT_PATH_AS_IS, 1L);
  c.set(handle_, CURLOPT_CONNECTTIMEOUT, kConnect);
  c.set(handle_, CURLOPT_LOW_SPEED_LIMIT, 1L);
  c.set(handle_, CURLOPT_LOW_SPEED_TIME, kSilence);
  c.set(handle_, CURLOPT_FILETIME, 1L);
  Curl::Body body{answer.body, kMostAnswer};
  c.receive_into(handle_, body);
  c.set(handle_, CURLOPT_HEADERFUNCTION, &take_header);
  c.set(handle_, CURLOPT_HEADERDATA, &answer.etag);
  std::string_view method = request.method;
  if (method == "PUT") {
    c.set(handle_, CURLOPT_UPLOAD, 1L);
    c.set(handle_, CURLOPT_READFUNCTION, &give_body);
    c.set(handle_, CURLOPT_READDATA, &upload);
    c.set(handle_, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
  } else if (method == "HEAD") {
    c.set(handle_, CURLOPT_NOBODY, 1L);
  } else if (method != "GET") {
    c.set(handle_, CURLOPT_CUSTOMREQUEST, request.method);
  }
  CURLcode done = c.perform(handle_);
  c.free(list);
  if (done != CURLE_OK)
    return Error(ErrorKind::unavailable, "s3://" + address_.bucket + " at " + address_.endpoint +
                                             " cannot be reached: " + c.describe(done));
  long status = 0;
  curl_off_t modified = -1;
  c.info(handle_, CURLINFO_RESPONSE_CODE, &status);
  c.info(handle_, CURLINFO_FILETIME_T, &modified);
  answer.status = static_cast<int>(status);
  answer.modified = std::max<std::int64_t>(modified, 0);
  return answer;
}

}  // namespace troupe::s3
