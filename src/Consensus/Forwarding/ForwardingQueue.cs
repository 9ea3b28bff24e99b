using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// The queue through which a follower forwards writes to one leader. A batch is the transactions of one client request,
/// and a frame is one message with several batches. Batches that arrive while a frame is in flight share the next one.
/// If the leader is slow to reach, <see cref="Pacing"/> lets several frames be in flight.
/// </summary>
/// <param name="maxWaitingBytes">The maximum bytes that may wait; more are rejected as overloaded.</param>
/// <param name="maxAge">
/// How long writes whose callers have given up may be in flight before the link counts as clogged. Large batches are
/// then rejected (see <see cref="AbandonedWrites"/>).
/// </param>
internal sealed class ForwardingQueue(IPeerLink link, long maxWaitingBytes, TimeSpan maxAge, TimeProvider time)
{
    /// <summary>
    /// The maximum bytes of transactions in a frame. A larger batch is not forwarded through this queue.
    /// </summary>
    private const long MaxFrameBytes = 8 << 20;

    private readonly Lock _gate = new();
    private readonly Queue<PendingBatch> _waiting = new();
    private readonly AbandonedWrites _abandoned = new(maxAge, time);
    private long _waitingBytes;
    private long _bytesInFlight;
    private Pacer? _pacer;
    private bool _closed;

    public IPeerLink Link => link;

    /// <summary>Returns a token that cancels the wait for a frame's response when another leader is known.</summary>
    public Func<CancellationToken> WhenReplaced { get; init; } = static () => CancellationToken.None;

    /// <summary>Queues a batch, and waits for the leader's response.</summary>
    /// <returns>
    /// A result for each transaction. Null if the batch can't be forwarded like this: nothing was then proposed, and
    /// the caller may forward the request itself.
    /// </returns>
    public ValueTask<Proposal[]?> ProposeAsync(ProposalBatch batch, CancellationToken cancellation) =>
        KeyOfRetry(batch) is { } key ? ProposeRetryAsync(key, batch, cancellation) : QueueAsync(batch, cancellation);

    /// <summary>
    /// The idempotency key, if the batch retries one large write whose caller gave up; otherwise null.
    /// </summary>
    private IdempotencyOptions? KeyOfRetry(ProposalBatch batch)
    {
        if (batch.Transactions is not [var transaction] || !AbandonedWrites.IsLarge(transaction.Length))
        {
            return null;
        }

        lock (_gate)
        {
            return _abandoned.KeyOfRetry(transaction.Span);
        }
    }

    /// <summary>
    /// Sends a probe in place of a retry: a tiny transaction that returns the outcome stored under the key. It reaches
    /// the leader after the first attempt. Only if that has left no outcome is the retry itself sent.
    /// </summary>
    private async ValueTask<Proposal[]?> ProposeRetryAsync(
        IdempotencyOptions key,
        ProposalBatch batch,
        CancellationToken cancellation
    )
    {
        var responses = await QueueAsync(batch with { Transactions = [KeyProbe.Encode(key)] }, cancellation);
        bool mustSend;
        lock (_gate)
        {
            mustSend = responses is [var response] && _abandoned.OnProbed(key, response);
        }

        return mustSend ? await QueueAsync(batch, cancellation) : responses;
    }

    private async ValueTask<Proposal[]?> QueueAsync(ProposalBatch batch, CancellationToken cancellation)
    {
        var pending = new PendingBatch(batch);
        if (pending.Bytes > MaxFrameBytes)
        {
            return null;
        }

        lock (_gate)
        {
            if (_closed || cancellation.IsCancellationRequested)
            {
                pending.CompleteAll(new Proposal.NotLeader());
            }
            else if (
                _waitingBytes + pending.Bytes > maxWaitingBytes
                || (AbandonedWrites.IsLarge(pending.Bytes) && _abandoned.AreOverdue)
            )
            {
                pending.CompleteAll(new Proposal.Overloaded());
            }
            else
            {
                _waitingBytes += pending.Bytes;
                _waiting.Enqueue(pending);
            }
        }

        Send();
        await using var registration = cancellation.UnsafeRegister(
            static state => ((PendingBatch)state!).Cancel(),
            pending
        );
        var responses = await pending.Task;
        if (cancellation.IsCancellationRequested)
        {
            Abandon(pending);
        }

        return responses;
    }

    /// <summary>
    /// Records that a batch's caller has given up, if the batch is in flight (InFlightSince is not 0).
    /// </summary>
    private void Abandon(PendingBatch pending)
    {
        lock (_gate)
        {
            foreach (var transaction in pending.InFlightSince == 0 ? [] : pending.Batch.Transactions)
            {
                _abandoned.Add(pending, pending.InFlightSince, transaction.Span);
            }
        }
    }

    /// <summary>
    /// Stops accepting batches. Queued ones are rejected unsent; those in flight still get their response, if one
    /// comes.
    /// </summary>
    public void Close()
    {
        lock (_gate)
        {
            _closed = true;
            while (_waiting.TryDequeue(out var queued))
            {
                // Nothing is sent here. The mark only keeps a concurrent cancellation from also withdrawing the batch.
                if (queued.TryMarkSent())
                {
                    queued.CompleteAll(new Proposal.NotLeader());
                }
            }

            _waitingBytes = 0;
        }
    }

    private void Send()
    {
        if (TakeFrame() is { } batches)
        {
            BackgroundTasks.Forget("forwarded proposals", OnFailure.EndNode, SendAsync(batches));
        }
    }

    /// <summary>
    /// Takes the batches for the next frame, and skips the cancelled ones. Null if no frame is to be sent now.
    /// </summary>
    private List<PendingBatch>? TakeFrame()
    {
        lock (_gate)
        {
            _pacer ??= new Pacer(() => link.PacingOf(PeerChannel.Proposals), Send);
            if (_waiting.Count == 0 || _bytesInFlight >= MaxFrameBytes || !_pacer.TryStart())
            {
                return null;
            }

            var taken = new List<PendingBatch>(_waiting.Count);
            var (bytes, now) = (0L, time.GetTimestamp());
            while (_waiting.TryPeek(out var next) && (bytes == 0 || bytes + next.Bytes <= MaxFrameBytes))
            {
                _waiting.Dequeue();
                _waitingBytes -= next.Bytes;
                if (next.TryMarkSent())
                {
                    next.InFlightSince = now;
                    taken.Add(next);
                    bytes += next.Bytes;
                }
            }

            if (taken.Count == 0)
            {
                _pacer.End();
                return null;
            }

            _bytesInFlight += bytes;
            return taken;
        }
    }

    private async Task SendAsync(List<PendingBatch> batches)
    {
        Proposal[]?[]? responses = null;
        PeerUnavailableException? lost = null;
        var replaced = WhenReplaced();
        // If the leader was replaced already, nothing is sent. After this point, a cancellation leaves the outcome
        // unknown.
        var isSent = !replaced.IsCancellationRequested;
        try
        {
            replaced.ThrowIfCancellationRequested();
            responses = await link.ProposeAsync([.. batches.Select(pending => pending.Batch)], replaced);
        }
        catch (OperationCanceledException) when (replaced.IsCancellationRequested)
        {
            lost = new PeerUnavailableException("the leader was replaced before it responded") { IsSent = isSent };
        }
        catch (PeerUnavailableException unavailable)
        {
            lost = unavailable;
        }
        finally
        {
            lock (_gate)
            {
                _pacer!.End();
                foreach (var pending in batches)
                {
                    _bytesInFlight -= pending.Bytes;
                    pending.InFlightSince = 0;
                    _abandoned.OnEnded(pending);
                }
            }
        }

        // Send the next frame before waking this one's callers, because they may occupy this thread for a while.
        Send();
        for (var at = 0; at < batches.Count; at++)
        {
            if (responses is not null)
            {
                batches[at].TrySetResult(responses[at]);
            }
            else if (lost!.IsSent)
            {
                batches[at].CompleteAll(new Proposal.Unknown(lost.Message));
            }
            else
            {
                // Nothing was sent, so the caller may safely forward the request in another way.
                batches[at].TrySetResult(null);
            }
        }
    }
}
