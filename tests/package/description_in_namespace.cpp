// With this macro, a description may be inside namespace troupe and may use any of its names unqualified.
#define TROUPE_ACTOR_IN_NAMESPACE
#include <troupe/troupe.h>

struct Member {
  explicit Member(const troupe::PlacementGroup& /*gang*/) {}
  int one() { return 1; }
};

namespace troupe {
template <>
inline constexpr auto actor<Member> =
    describe<Member>("Member").constructor<PlacementGroup>().methods<&Member::one>();
}  // namespace troupe

static_assert(troupe::is_described<Member>);
