using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Reserves memory for the bytes that Kestrel has buffered on one HTTP/2 connection and that no request has read yet.
/// Flow control lets each connection send megabytes of them. Thread-safe.
/// </summary>
/// <remarks>
/// Two sides report here, concurrently. The connection's reader adds each frame (<see cref="AddHeaders"/>,
/// <see cref="AddBody"/>), and pauses until <see cref="Reserve"/> succeeds. The requests subtract what they have read
/// (<see cref="SetRead"/>), and the rest when they end (<see cref="Remove"/>). A stream is one request.
/// </remarks>
internal sealed class UnreadBytes(Reservation memory)
{
    /// <summary>This many bytes need no reservation: the fixed charge for each connection covers them.</summary>
    public const int UnchargedBytes = 16 << 10;

    /// <summary>The reservation grows and shrinks in steps of this many bytes.</summary>
    private const int Step = 32 << 10;

    /// <summary>After this many heartbeats, a stream whose request has not begun counts as rejected.</summary>
    private const int HeartbeatsToBegin = 4;

    // The counts of each open request, by its HTTP/2 stream id. It is also the lock.
    private readonly Dictionary<int, Counts> _streams = [];

    // The requests that ended before their headers were counted, so that AddHeaders must not count them afterwards.
    // That can happen because frames are counted only after Kestrel has consumed them, and so has started their
    // requests. The set holds at most the requests of one block of input.
    private readonly HashSet<int> _endedEarly = [];

    // The sum of Unread over all open requests.
    private long _total;

    private long _heartbeats;

    // The highest id of the streams that a heartbeat has forgotten.
    private int _newestForgotten;

    // What the paused reader waits for; null while it is not paused.
    private TaskCompletionSource? _bytesRead;

    /// <summary>Whether the connection has enough reserved, so that it may receive more.</summary>
    public bool IsReserved => Volatile.Read(ref _total) <= UnchargedBytes + memory.Amount;

    /// <summary>Whether a request's headers were counted, and it has not ended.</summary>
    public bool IsOpen(int stream)
    {
        lock (_streams)
        {
            return _streams.ContainsKey(stream);
        }
    }

    /// <summary>Counts the memory of a request's headers, until the request ends. It may have ended already.</summary>
    /// <param name="bytes">Their size.</param>
    /// <param name="isNew">Whether they begin the request.</param>
    /// <param name="isLast">Whether they are complete, so that the request can begin.</param>
    public void AddHeaders(int stream, long bytes, bool isNew, bool isLast = true)
    {
        lock (_streams)
        {
            // Count them for an open request, or for a new one that has not ended already.
            if (_streams.TryGetValue(stream, out var counts) || (isNew && !_endedEarly.Remove(stream)))
            {
                var forgetAt = counts.ForgetAt ?? (isLast ? _heartbeats + HeartbeatsToBegin : (long?)null);
                Set(stream, counts, counts with { Headers = counts.Headers + bytes, ForgetAt = forgetAt });
            }
        }
    }

    /// <summary>Records that a stream's request has reached the node, which will <see cref="Remove"/> it.</summary>
    /// <returns>False if it comes too late. It must not run then, because parts of its body may be gone.</returns>
    public bool TryBegin(int stream)
    {
        lock (_streams)
        {
            if (!_streams.TryGetValue(stream, out var counts) && stream <= _newestForgotten)
            {
                return false;
            }

            _streams[stream] = counts with { ForgetAt = long.MaxValue };
            return true;
        }
    }

    /// <summary>
    /// Forgets the streams whose requests never began, and lets a paused connection try again. Kestrel rejects invalid
    /// HTTP without telling the node, so nothing else would release the memory of those streams.
    /// </summary>
    public void OnHeartbeat()
    {
        lock (_streams)
        {
            _heartbeats++;
            foreach (var (stream, counts) in _streams)
            {
                if (counts.ForgetAt <= _heartbeats)
                {
                    _ = _streams.Remove(stream);
                    _newestForgotten = Math.Max(_newestForgotten, stream);
                    Change(-counts.Unread);
                }
            }

            Wake();
        }
    }

    /// <summary>Counts a part of a request's body. The server drops those of requests that have ended.</summary>
    public void AddBody(int stream, long bytes)
    {
        lock (_streams)
        {
            if (_streams.TryGetValue(stream, out var counts))
            {
                Set(stream, counts, counts with { Received = counts.Received + bytes });
            }
        }
    }

    /// <summary>Records how many bytes of its body a request has consumed or reserved in total.</summary>
    public void SetRead(int stream, long bytes)
    {
        lock (_streams)
        {
            // A request may get here before its headers are counted.
            var counts = _streams.GetValueOrDefault(stream);
            Set(stream, counts, counts with { Read = Math.Max(counts.Read, bytes) });
        }
    }

    /// <summary>Stops counting for a request that has ended.</summary>
    public void Remove(int stream)
    {
        lock (_streams)
        {
            _ = _streams.Remove(stream, out var counts);
            Change(-counts.Unread);
            if (counts.Headers == 0 && stream > _newestForgotten)
            {
                _ = _endedEarly.Add(stream);
            }
        }
    }

    /// <summary>Reserves for all that is unread.</summary>
    /// <returns>Null on success; otherwise a task that completes when requests have read some of the bytes.</returns>
    public Task? Reserve()
    {
        lock (_streams)
        {
            if (IsReserved || memory.TryResize(Needed()))
            {
                return null;
            }

            _bytesRead ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _bytesRead.Task;
        }
    }

    /// <summary>
    /// Completes the task that <see cref="Reserve"/> has returned, so that the connection tries to reserve again.
    /// </summary>
    public void Wake()
    {
        lock (_streams)
        {
            _bytesRead?.SetResult();
            _bytesRead = null;
        }
    }

    // The unread bytes beyond the free allowance, rounded up to a step.
    private long Needed() => Math.Max(0, _total - UnchargedBytes + Step - 1) / Step * Step;

    private void Set(int stream, Counts before, Counts after)
    {
        _streams[stream] = after;
        Change(after.Unread - before.Unread);
    }

    private void Change(long delta)
    {
        _total += delta;
        if (delta < 0)
        {
            memory.Resize(Math.Min(memory.Amount, Needed()));
            Wake();
        }
    }

    /// <param name="ForgetAt">The heartbeat by which its request must begin; null until its headers end.</param>
    private readonly record struct Counts(long Headers, long Received, long Read, long? ForgetAt)
    {
        /// <summary>
        /// The bytes that need a reservation: the headers and the unread part of the body, less what the fixed charge
        /// for each open request covers.
        /// </summary>
        public long Unread => Math.Max(0, Headers + Math.Max(0, Received - Read) - BodyReceiver.UnchargedBytes);
    }
}
