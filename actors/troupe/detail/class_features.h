// The concurrency groups and the start hook of a description. A Description cannot gain members, so they are
// part of the type of its method list.
#pragma once

#include <tuple>
#include <type_traits>

namespace troupe::detail {

// Methods are compared as types, because addresses of inline functions are not constants with all flags.
template <auto M>
struct MethodTag;
template <auto A, auto B>
inline constexpr bool same_method = std::is_same_v<MethodTag<A>, MethodTag<B>>;

template <int Limit, auto... Methods>
struct GroupFeature {
  static constexpr int kLimit = Limit;
  static constexpr int kSize = sizeof...(Methods);
  template <auto M>
  static constexpr bool contains = (same_method<M, Methods> || ...);
};

// It acts as an empty group.
template <auto M>
struct StartFeature : GroupFeature<0> {};

template <class Methods, class... Features>
struct MethodsWithFeatures : Methods {};

template <class Methods>
struct FeaturesOf {
  using List = std::tuple<>;
  template <class Other>
  using WithMethods = Other;
  template <class Feature>
  using With = MethodsWithFeatures<Methods, Feature>;
};
template <class Methods, class... Features>
struct FeaturesOf<MethodsWithFeatures<Methods, Features...>> {
  using List = std::tuple<Features...>;
  template <class Other>
  using WithMethods = MethodsWithFeatures<Other, Features...>;
  template <class Feature>
  using With = MethodsWithFeatures<Methods, Features..., Feature>;
};

}  // namespace troupe::detail
