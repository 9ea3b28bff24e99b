using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// The batches of transactions that a follower is forwarding to one leader. Batches that arrive while a frame is in
/// flight share the next one, which <see cref="Pacing"/> lets overlap with it on a long link.
/// </summary>
/// <param name="link">The connection to the leader.</param>
/// <param name="maxWaitingBytes">The maximum bytes that may wait; more are rejected as overloaded.</param>
internal sealed class ForwardingQueue(IPeerLink link, long maxWaitingBytes)
{
    /// <summary>
    /// The maximum bytes of transactions in a frame. A larger batch is not forwarded through this queue.
    /// </summary>
    private const long MaxFrameBytes = 8 << 20;

    private readonly Lock _gate = new();
    private readonly Queue<PendingBatch> _waiting = new();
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
    public async ValueTask<Proposal[]?> ProposeAsync(ProposalBatch batch, CancellationToken cancellation)
    {
        var pending = new PendingBatch(batch);
        if (pending.Bytes > MaxFrameBytes)
        {
            return null;
        }

        lock (_gate)
        {
            if (_closed)
            {
                pending.CompleteAll(new Proposal.NotLeader());
            }
            else if (_waitingBytes + pending.Bytes > maxWaitingBytes)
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
        return await pending.Task;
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
            var bytes = 0L;
            while (_waiting.TryPeek(out var next) && (bytes == 0 || bytes + next.Bytes <= MaxFrameBytes))
            {
                _waiting.Dequeue();
                _waitingBytes -= next.Bytes;
                if (next.TryMarkSent())
                {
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
                _bytesInFlight -= batches.Sum(static pending => pending.Bytes);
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
