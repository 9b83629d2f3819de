"""The part of a session that its questions, its replies and its client use."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any

from ._attributes import Attributes, check_agreement
from ._backlog import Entry
from ._events import Event, encode, new_event, source_of


class BaseSession(ABC):
    """A session's identity and position, from which its events are built.

    Session adds the public methods. They need Asking, ReplyWriter and Sessions, so
    those depend on this class instead.
    """

    def __init__(self, agent: str, name: str) -> None:
        self._name = name
        self._origin: Event = {"source": source_of(agent, name), "agent": agent}
        self._origin["session"] = name
        self._attributes: Attributes = {}
        self._epoch: int | None = None  # None while it is known only from send
        self._seq = 0
        self._sent: tuple[int, int] | None = None  # the last position that send saw
        self._has_emitted = False  # in its own epoch
        self._is_exclusive = False
        self._has_ended = False
        self._has_run = False  # the client does not know runs that emit has begun
        self._is_released = False  # by a call of release, which is final

    @property
    def name(self) -> str:
        return self._name

    def _new_event(
        self, type: str, data: Mapping[str, Any] | None, attributes: Attributes
    ) -> Event:
        check_agreement(self._attributes, attributes)
        return new_event(self._origin, type, data, {**self._attributes, **attributes})

    def _record(self, type: str, data: Event | None, **attributes: str) -> Entry:
        """Queues an event of the client's own, without waiting for room."""
        present = {name: value for name, value in attributes.items() if value}
        event = self._new_event(type, data, present)
        return self._add(event, encode(event))

    @abstractmethod
    def _add(self, event: Event, text: bytes) -> Entry:
        """Numbers an event and queues it."""

    @abstractmethod
    def _resume(self) -> None:
        """Opens the session again if it has ended or was forgotten."""
