"""What Ray's documentation states for tasks, actors and objects. behaviors_test.py runs each statement on Ray and on Troupe."""

from . import (
    actors,
    cancellation,
    concurrency,
    errors,
    generators,
    lifetimes,
    objects,
    placement,
    resources,
    retries,
    runtime,
    tasks,
)

TOPICS = {
    topic.__name__.lower(): topic
    for topic in (
        actors.Actors,
        cancellation.Cancellation,
        concurrency.Concurrency,
        errors.Errors,
        generators.Generators,
        lifetimes.Lifetimes,
        objects.Objects,
        placement.Placement,
        resources.Resources,
        retries.Retries,
        runtime.Runtime,
        tasks.Tasks,
    )
}
