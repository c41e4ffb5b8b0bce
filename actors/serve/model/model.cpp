#include "actors/serve/protocol/bad_request.h"
#include "troupe/serve.h"

namespace troupe::serve {

void Model::generate(const std::string& /*request*/, const OnChunk& /*on_piece*/) {
  throw BadRequest("this model does not support text generation");
}

}  // namespace troupe::serve
