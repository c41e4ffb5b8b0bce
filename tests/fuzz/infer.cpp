// A client's input to a gateway: an HTTP stream in chunks of any length that holds an inference request.
#include <cstring>
#include <string>

#include "actors/serve/protocol/infer.h"
#include "core/http/parser.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::infer_target {
namespace {

const serve::Signature kSignature{{{"a", "FP32", {-1, 2}}, {"b", "BYTES", {-1}}}, {{"c", "FP32", {-1}}}};
const serve::Signature kOneInput{{{"a", "INT16", {2, -1}}}, {}};

std::string post(const std::string& body, const std::string& fields = "") {
  return "POST /v2/models/m/infer HTTP/1.1\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
         fields + "\r\n" + body;
}

void ask(const HttpRequest& request, const serve::Signature& signature) {
  try {
    auto asked =
        serve::read_infer(request.body(), request.header("inference-header-content-length"), signature);
    serve::match(asked, signature, "m");
    mark_accepted();
    for (const serve::Value& value : asked.inputs) {
      auto count = serve::count_of(value.shape);
      require(count >= 0, "a shape that was accepted has elements");
      if (value.numbers.defined())
        require(value.numbers.numel() == count, "there are as many numbers as the shape says");
      else
        require(static_cast<std::int64_t>(value.texts.size()) == count,
                "there are as many texts as the shape says");
    }
    auto answer = serve::write_answer(asked, asked.inputs, "m", 1);
    require(!answer.header || *answer.header <= answer.body.size(), "the header lies within the answer");
  } catch (const serve::BadRequest& wrong) {
    require(wrong.status >= 400 && wrong.status < 500, "what is wrong is the client's fault");
  }
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  constexpr std::size_t kMax = 4096;
  if (input.empty()) return;
  std::size_t piece = 1 + std::size_t{input[0]} * 4;
  std::string all(input.begin() + 1, input.end());
  // A bare JSON body gets a matching Content-Length, so that mutations may change its size.
  if (all.starts_with('{')) all = post(all);
  HttpParser parser({kMax, kMax});
  HttpRequest request;
  std::size_t begin = 0, end = std::min(piece, all.size());
  while (begin < all.size() && parser.state() != HttpParser::State::failed) {
    std::size_t used = parser.feed(std::string_view(all).substr(begin, end - begin), request);
    require(used <= end - begin, "no more is taken than was given");
    begin += used;
    if (parser.state() == HttpParser::State::complete) {
      require(request.body().size() <= kMax, "a body has its limit");
      ask(request, kSignature);
      ask(request, kOneInput);
      parser.next(request);
    } else if (used == 0) {
      if (end == all.size()) break;
      end = std::min(end + piece, all.size());
    }
    if (begin == end) end = std::min(end + piece, all.size());
  }
}

std::vector<Input> seeds() {
  std::string json = R"({"id":"7","inputs":[{"name":"a","shape":[1,2],"datatype":"FP32","data":[1.5,-2]},)"
                     R"({"name":"b","shape":[1],"datatype":"BYTES","data":["x"]}],"outputs":[{"name":"c",)"
                     R"("parameters":{"classification":2,"binary_data":true}}]})";
  std::string head =
      R"({"inputs":[{"name":"a","shape":[1,2],"datatype":"FP32","parameters":{"binary_data_size":8}},)"
      R"({"name":"b","shape":[1],"datatype":"BYTES","parameters":{"binary_data_size":5}}]})";
  std::string binary = head + std::string("\0\0\x80\x3f\0\0\0\x40\1\0\0\0x", 13);
  return {input_of("\xff" + post(json) + post("{}")),
          input_of("\x01" + post(json)),
          input_of("\xff" + json),
          input_of("\xff" +
                   post(binary, "Inference-Header-Content-Length: " + std::to_string(head.size()) + "\r\n")),
          input_of("\xff" + post("12345678", "Inference-Header-Content-Length: 0\r\n")),
          input_of("\x05POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n")};
}

const bool kIsRegistered = register_target({"infer", run, seeds});

}  // namespace troupe::fuzz::infer_target
