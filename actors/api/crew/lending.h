// A function that waits lends its place to those that it has submitted.
#pragma once

namespace troupe {

class ActorCell;
class Lane;

namespace detail {

// Around the waits of every actor; does nothing for those that run no functions. On the actor's lane.
void function_waits(const ActorCell& cell, bool begins);

// An actor of this process needs a place: those that functions do not use at the moment are given back.
void want_room(Lane& lane);

}  // namespace detail
}  // namespace troupe
