using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class queues the requests to one other replica. This part sends a frame (a batch of them), and handles its
/// responses, its delay or its failure. Without the reports of delays, a read would wait for a silent replica until the
/// timeout, although another could respond. Each request has a waiter, which receives its response. A frame may be
/// repeated after later ones, so no request relies on their order. The other node counts as down for a few seconds
/// after a failed attempt.
/// <para>
/// ReplicaQueue.cs queues the requests in <c>_waiting</c>, and calls <c>Send</c>. Its <c>DequeueFrame</c> moves the
/// next frame to <c>_inFlight</c>, or returns null if none may go yet. <c>_isDue</c> says that the waiting requests
/// should go as soon as the frames in flight allow. <c>_isLate</c> makes new requests prefer other replicas.
/// </para>
/// </content>
internal sealed partial class ReplicaQueue
{
    private const int ShortTimeoutSeconds = 1;
    private const int LongTimeoutSeconds = 2;
    private const int BytesPerMiB = 1 << 20;

    /// <summary>Background comparisons of replicas get more time, because their responses may be long.</summary>
    private const int ComparisonTimeoutFactor = 3;

    /// <summary>Starts sending a frame in the background, and those that may follow it; none for null.</summary>
    private void Send(List<Pending>? batch)
    {
        while (batch is not null)
        {
            // Network failures don't throw. Any exception is a bug that would block this queue, so it ends the node.
            BackgroundTasks.Forget("replica requests", OnFailure.EndNode, SendAsync(batch));
            if (!_isDue)
            {
                return;
            }

            lock (_gate)
            {
                batch = DequeueFrame();
            }
        }
    }

    /// <summary>Sends a frame, with one retry, and passes each response to its waiter.</summary>
    private async Task SendAsync(List<Pending> batch)
    {
        // The first attempt has a short timeout, so that a stale connection is noticed soon. If the node is down, its
        // last attempt has already failed, so there is only one attempt, with the long timeout.
        var wasDown = IsDown;
        var responses = await TrySendAsync(batch, wasDown ? LongTimeoutSeconds : ShortTimeoutSeconds);
        if (responses is null && !wasDown)
        {
            // The connection may have been stale, or this machine was paused. Every request is safe to retry.
            ReportDelay();
            responses = await TrySendAsync(batch, LongTimeoutSeconds);
        }

        // The next frame goes out before this one's waiters are notified, so that the connection does not idle.
        var nextBatch = Finish(batch, responses);
        Send(nextBatch);

        // Long records leave large arrays behind, so a node with little memory may collect garbage now.
        MemoryReturn.AfterRecord(responses?.Sum(static response => (long)response.Record.Length) ?? 0);
        NotifyWaiters(batch, responses);
    }

    /// <summary>Passes each response to its waiter. <paramref name="responses"/> is null if the frame failed.</summary>
    private void NotifyWaiters(List<Pending> batch, ReplicaResponse[]? responses)
    {
        for (var index = 0; index < batch.Count; index++)
        {
            var response = responses?[index];
            if (response?.IsRejected(ReplicaRejection.TableDropped) == true)
            {
                // The other node has applied a drop that this node's log may not have reached yet. Record it, so that
                // this node rejects the table from now on too.
                _tables.RecordDropped(StorageKeys.TableOf(batch[index].Request.StorageKey));
            }

            // If a response did not fit into the frame, Finish has queued its request again.
            var isQueuedAgain = response?.IsRejected(ReplicaRejection.FrameFull) == true;
            if (!isQueuedAgain)
            {
                batch[index].Waiter.OnResponse(batch[index].ReplicaIndex, response);
            }
        }
    }

    /// <summary>
    /// The timeout of a frame: a base, plus one second for each MiB. With a base of 2 s, a frame of 4 MiB gets 6 s, or
    /// 10 s on the channel for comparisons.
    /// </summary>
    private TimeSpan TimeoutOf(int baseSeconds, int frameLength)
    {
        var factor = _channel == PeerChannel.CopyComparisons ? ComparisonTimeoutFactor : 1;
        return TimeSpan.FromSeconds((baseSeconds * factor) + (frameLength / BytesPerMiB));
    }

    /// <summary>Sends a frame once, and returns the responses; null if that fails.</summary>
    /// <remarks>
    /// Besides the batch, a frame carries two things, whose responses are checked before any waiter is notified:
    /// <list type="bullet">
    /// <item>A prefix, in which the nodes tell each other how far each has written. By it, <c>FolderGuard</c> detects
    /// that this node's data was replaced by an older copy.</item>
    /// <item>Layout requests, which ask whether the partitions of a table have moved to other members.</item>
    /// </list>
    /// </remarks>
    private async ValueTask<ReplicaResponse[]?> TrySendAsync(List<Pending> batch, int timeoutSeconds)
    {
        ReplicaResponse[]? responses = null;
        try
        {
            // Without a link to the node, as for one that is no longer a member, the attempt fails at once.
            if (_nodes.LinkTo(_node) is { } link)
            {
                var requests = batch.ConvertAll(static pending => pending.Request);
                _layouts.AddLayoutRequests(requests);
                var state = _guard.EncodeFor(_node);
                var withheld = WithholdAbandoned(requests);
                var frame = ReplicaFrames.EncodeRequests(state, requests);
                var timeout = TimeoutOf(timeoutSeconds, frame.Length);
                (var prefix, responses) = await link.CallReplicaAsync(
                    _channel,
                    frame,
                    body => ReplicaFrames.DecodeResponses(body, requests.Count),
                    timeout,
                    CancellationToken.None
                );

                // ReceiveAsync throws InvalidDataException if only one of the two nodes is from after a recovery of the
                // cluster. RememberMark notes how far the other node has written.
                var sender = await _guard.ReceiveAsync(prefix);
                _guard.RememberMark(sender);

                // The responses to the layout requests follow those of the batch.
                _layouts.ReceiveLayouts(requests, responses, first: batch.Count);
                foreach (var index in withheld)
                {
                    responses[index] = ReplicaResponse.Reject(ReplicaRejection.NotYet);
                }
            }
        }
        catch (Exception failure)
            when (failure is PeerUnavailableException or ObjectDisposedException or InvalidDataException)
        {
            responses = null;
        }

        // The node counts as down (IsDown) for some seconds after a failure. A success clears that with 0.
        Volatile.Write(ref _failedAt, responses is null ? _time.GetTimestamp() : 0);
        return responses;
    }

    /// <summary>
    /// Replaces the writes of abandoned rows by reads, so that all responses keep their positions. Returns those.
    /// </summary>
    private int[] WithholdAbandoned(List<ReplicaRequest> requests)
    {
        int[] withheld = [];
        for (var index = 0; index < requests.Count; index++)
        {
            if (_abandoned.Withholds(requests[index]))
            {
                requests[index] = ReplicaRequest.Read(requests[index].StorageKey, requests[index].Record);
                withheld = [.. withheld, index];
            }
        }

        return withheld;
    }

    /// <summary>
    /// Ends a frame, and returns the next one if it is due. Requests that must fail with this frame are
    /// added to <paramref name="batch"/>.
    /// </summary>
    private List<Pending>? Finish(List<Pending> batch, ReplicaResponse[]? responses)
    {
        lock (_gate)
        {
            var wasInFlight = _inFlight.Remove(batch);
            Invariant.Holds(wasInFlight, "a frame to a replica ends once");
            _bytesInFlight -= batch.Sum(static pending => (long)pending.Request.Length);
            // The node stops being late when its last frame in flight ends.
            _isLate &= _inFlight.Count > 0;
            if (responses is null)
            {
                MoveExcessTo(batch);
            }
            else
            {
                RequeueUnserved(batch, responses);
            }

            return DequeueFrame();
        }
    }

    /// <summary>Queues again the requests whose responses did not fit into the frame. Called under the lock.</summary>
    private void RequeueUnserved(List<Pending> batch, ReplicaResponse[] responses)
    {
        for (var index = 0; index < batch.Count; index++)
        {
            if (responses[index].IsRejected(ReplicaRejection.FrameFull))
            {
                Enqueue(batch[index]);
                _isDue = true;
            }
        }
    }

    /// <summary>
    /// After a failure, moves the oldest waiting requests to the failed ones, so that they don't pile up while the node
    /// is down. One frame's worth stays for another attempt, because the node may be back. Called under the lock.
    /// </summary>
    private void MoveExcessTo(List<Pending> failed)
    {
        // The newest request always stays, even if it alone exceeds the size of a frame.
        while (_waiting.Count > 1 && (_waiting.Count > MaxRequestsPerFrame || _waitingBytes > MaxFrameBytes))
        {
            var oldest = _waiting.Dequeue();
            failed.Add(oldest);
            ChangeWaitingBytes(-oldest.Request.Length);
        }
    }

    /// <summary>Tells all waiters that a frame is late, so that they can turn to other replicas.</summary>
    private void ReportDelay()
    {
        Pending[] delayed;
        lock (_gate)
        {
            // The timer for late frames calls this too. It is never cancelled, so the frame may have ended meanwhile.
            _isLate = _inFlight.Count > 0;
            delayed = _isLate ? [.. _inFlight.SelectMany(static frame => frame), .. _waiting] : [];
        }

        var isDown = IsDown;
        foreach (var pending in delayed)
        {
            pending.Waiter.OnDelay(pending.ReplicaIndex, isDown);
        }
    }
}
