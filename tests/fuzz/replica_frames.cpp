// The frames that a replica sends to its gateway, with the tensors and the HTTP responses in them.
#include <stdexcept>

#include "actors/serve/engine/frame.h"
#include "actors/serve/protocol/packed_values.h"
#include "actors/serve/protocol/plain.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::replica_frames_target {

void read_contents(const serve::Frame& frame) {
  int status = serve::FrameFailure::read(frame.head).status;
  require(status >= 400 && status <= 599, "a failure has the status of an error");
  try {
    std::optional<std::uint64_t> length;
    serve::Response response = serve::from_link_head(frame.head, length);
    for (const auto& [name, value] : response.headers)
      require((name + value).find_first_of("\r\n") == std::string::npos, "a header is one line");
  } catch (const std::logic_error&) {
    // It is not the head of a response.
  }
  try {
    std::string packed = serve::pack_values(serve::unpack_values(frame.body));
    require(serve::pack_values(serve::unpack_values(packed)) == packed, "tensors keep their values");
    mark_accepted();
  } catch (const std::logic_error&) {
    // It has no tensors.
  }
}

void run(std::span<const std::uint8_t> input) {
  const std::string bytes(text_of(input));
  serve::FrameReader reader;
  std::string written;
  constexpr std::size_t kChunk = 7;
  for (std::size_t begin = 0; begin < bytes.size(); begin += kChunk) {
    reader.feed(bytes.substr(begin, kChunk));
    while (std::optional<serve::Frame> frame = reader.next()) {
      serve::append_frame(written, *frame);
      read_contents(*frame);
    }
  }
  require(bytes.starts_with(written), "the frames are the beginning of the input");
}

std::vector<Input> seeds() {
  std::string bytes;
  serve::Values values = {{"text", {2}, {}, {"a", ""}},
                          {"x y", {1, 2}, Tensor::zeros(DType::f32, {1, 2}), {}}};
  serve::append_frame(bytes,
                      {serve::FrameKind::part, 1, serve::join_fields({"200", "text/plain", "5", "a", "b"})});
  serve::append_frame(bytes, {serve::FrameKind::end, 2, "", serve::pack_values(values)});
  serve::append_frame(bytes, {serve::FrameKind::fail, 3, serve::FrameFailure{400, true, "why"}.to_head()});
  return {input_of(bytes)};
}

const bool kIsRegistered = register_target({"replica_frames", run, seeds});

}  // namespace troupe::fuzz::replica_frames_target
