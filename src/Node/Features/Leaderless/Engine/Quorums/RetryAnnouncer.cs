using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Announces the retry of a write to the replicas before it runs. They reject its earlier attempts from then on, and
/// report whether one of those has already read the row, and so may have written it. <c>LeaderlessRows</c> calls it
/// before the read phase of a retry. It logs a warning, at most once a minute, whenever a delayed attempt could still
/// replace a later write.
/// </summary>
/// <remarks>
/// For example, a put of x=1 stalls on n1, and its client retries it on n2. Another client then puts x=2. If the first
/// attempt continued now, it would bring x=1 back. Replicas recognize the attempts of a write by their idempotency key,
/// and order them by their age: the milliseconds since the first attempt, as the client reports them.
/// <para>
/// The replicas' responses allow one of three conclusions. If no earlier attempt has read the row, the retry runs as a
/// first attempt. If one has, the caller compares the row with its state at that read, and rejects the retry if it has
/// changed. If the replicas can't tell, the caller has only what the client reports.
/// </para>
/// </remarks>
/// <seealso cref="AttemptLog"/>
internal sealed class RetryAnnouncer(LeaderlessServices services)
{
    /// <summary>What <see cref="ReplicaRecord.StateOf"/> returns for a row that does not exist.</summary>
    private const long StateOfMissingRow = 0;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(1);

    // The timestamps of the last warning of each kind; 0 for none.
    private long _warnedOfLateAttemptAt;
    private long _warnedOfAgeAt;

    /// <summary>Announces a retry, and warns if that can't stop its earlier attempts.</summary>
    /// <param name="retry">What the client reports about earlier attempts.</param>
    /// <param name="options">The write's options, with the table's defaults applied.</param>
    /// <param name="arrivedAt">The timestamp at which the retry reached this node.</param>
    /// <returns>The client's information, with what a majority of the replicas adds to it.</returns>
    public async ValueTask<RetryInfo?> AnnounceIfRetryAsync(
        string table,
        byte[] storageKey,
        RetryInfo? retry,
        RowOptions options,
        long arrivedAt,
        CancellationToken cancellation
    )
    {
        if (retry is not { Kind: RetryKind.Repeat })
        {
            return retry;
        }

        var announced = await AnnounceAsync(table, storageKey, retry, options, arrivedAt, cancellation);
        if (DependsOnAge(announced) && TryStartWarning(ref _warnedOfAgeAt))
        {
            LossWarnings.JudgedByAge(services.Logger, table);
        }

        return announced;
    }

    /// <summary>
    /// Called after an attempt has written. Warns if its retry was announced meanwhile, too late to stop it.
    /// </summary>
    public void WarnIfSuperseded(string table, WriteAttempt? attempt)
    {
        if (attempt is { } written && services.Local.Attempts.IsSuperseded(written))
        {
            WarnOfLateAttempt(
                table,
                "this node stalled in that attempt, which matters only if its clock is ahead of another's"
            );
        }
    }

    /// <summary>
    /// Sends the announcement to the row's replicas. Returns the retry with what they know if a majority has responded,
    /// and otherwise unchanged.
    /// </summary>
    private async ValueTask<RetryInfo> AnnounceAsync(
        string table,
        byte[] storageKey,
        RetryInfo retry,
        RowOptions options,
        long arrivedAt,
        CancellationToken cancellation
    )
    {
        if (AttemptToAnnounce(table, retry, options) is not { } attempt)
        {
            return retry;
        }

        var partition = StorageKeys.PartitionOf(storageKey);
        var replicaSet = services.ReplicasOf(partition);

        // This is the quorum from which each attempt of the write reads the row.
        var quorum = options.QuorumOf(replicaSet, isWrite: true).AtMostMajority();
        var payload = EncodeAnnouncement(attempt, arrivedAt);
        var request = new ReplicaRequest(ReplicaRequestKind.AnnounceRetry, storageKey, Argument: 0, payload);

        // The announcement is sent twice, which is harmless. First it goes to every replica, so that each rejects the
        // earlier attempts. Nothing waits for that.
        NotifyAllInBackground(table, quorum, request);

        // Then it goes to a quorum, whose responses say what they know of those attempts. ReadRound collects them as if
        // they were a row's records. The local response counts even if this replica has lost rows, because it comes
        // from the AttemptLog.
        var localResponse = services.Local.Attempts.Announce(payload);
        var round = new ReadRound(quorum, services.Peers, request, localResponse);
        round.Start(localCounts: true);
        using (round.CompleteOnCancellation(cancellation))
        {
            await round.Task;
        }

        var responses = round.TakeRecords();

        // The responses are conclusive only if:
        // - the earlier attempts had the same idempotency key, by which the replicas recognize them;
        // - they come from a majority, which overlaps the majority that each earlier attempt has read;
        // - the set of replicas has not changed meanwhile.
        var hasMajority = quorum.RequiresMajority && quorum.IsReachedBy(MaskOfResponded(responses));
        var isConclusive =
            retry.HasSameKey && hasMajority && services.ReplicasOf(partition).Version == replicaSet.Version;
        return isConclusive ? ConcludeFrom(retry, [.. responses.OfType<ReadOnlyMemory<byte>>()]) : retry;
    }

    /// <summary>
    /// Sends the announcement to every other replica, because with w=1 an earlier attempt may read from any single one.
    /// If the write needs a majority, any two quorums overlap, so a replica that misses it is no cause for a warning.
    /// </summary>
    private void NotifyAllInBackground(string table, Quorum quorum, ReplicaRequest request)
    {
        var warnsIfMissed = !quorum.RequiresMajority;
        foreach (var node in quorum.ReplicaSet.Nodes.Where(node => node != services.Options.Node))
        {
            BackgroundTasks.StartJob("retry announcement", () => NotifyAsync(table, node, request, warnsIfMissed));
        }
    }

    /// <summary>A bit for each replica that has responded, by its index. The others have a null response.</summary>
    private static ulong MaskOfResponded(ReadOnlyMemory<byte>?[] responses)
    {
        var mask = 0ul;
        for (var index = 0; index < responses.Length; index++)
        {
            if (responses[index] is not null)
            {
                mask |= 1ul << index;
            }
        }

        return mask;
    }

    /// <summary>
    /// Returns the attempt that the replicas can order after the earlier ones; null if there is none. Warns if some
    /// earlier attempt can't be stopped.
    /// </summary>
    private WriteAttempt? AttemptToAnnounce(string table, RetryInfo retry, RowOptions options)
    {
        // Attempt is null if this request lacks the idempotency key or the age. HasSameKey is false if some earlier
        // attempt had another key. The announcement is still worth sending then: it stops those with this key.
        if (!retry.HasSameKey || options.Attempt is null)
        {
            WarnOfLateAttempt(table, "the client does not send all attempts under one idempotency key, with their age");
        }

        // The age 0 marks a first attempt, which has no earlier ones to stop.
        return options.Attempt is { AgeMs: > 0 } ? options.Attempt : null;
    }

    /// <summary>
    /// Encodes an attempt, followed by the milliseconds from the first attempt until now. By those, a replica tells
    /// whether its <see cref="AttemptLog"/> reaches back to the first attempt.
    /// </summary>
    private byte[] EncodeAnnouncement(WriteAttempt attempt, long arrivedAt)
    {
        // Add the time that this retry has waited here. The sum must not overflow.
        var waitedMs = (long)services.Time.GetElapsedTime(arrivedAt).TotalMilliseconds;
        var ageMs = Math.Min(attempt.AgeMs, long.MaxValue - waitedMs) + waitedMs;
        return [.. attempt.Encode(), .. BitConverter.GetBytes(ageMs)];
    }

    private async Task NotifyAsync(string table, string node, ReplicaRequest request, bool warnsIfMissed)
    {
        var response = await services.Peers.RequestAsync(node, request, PeerChannel.CopyReads);
        if (warnsIfMissed && response is not { IsAccepted: true })
        {
            WarnOfLateAttempt(
                table,
                $"{node} can't be notified of the retry, and the write's quorum is less than a majority"
            );
        }
    }

    private void WarnOfLateAttempt(string table, string reason)
    {
        if (TryStartWarning(ref _warnedOfLateAttemptAt))
        {
            LossWarnings.LateAttempt(services.Logger, table, reason);
        }
    }

    /// <summary>
    /// Whether a warning may be logged now, because the last one is old enough. If so, it records the time.
    /// </summary>
    private bool TryStartWarning(ref long warnedAt)
    {
        var last = Volatile.Read(ref warnedAt);
        return (last == 0 || services.Time.GetElapsedTime(last) >= _betweenWarnings)
            && Interlocked.CompareExchange(ref warnedAt, services.Time.GetTimestamp(), last) == last;
    }

    /// <summary>
    /// Whether the check for a later write must rely on the client's age, for lack of better evidence.
    /// <paramref name="announced"/> is the retry with what the replicas have added to it.
    /// </summary>
    /// <remarks>
    /// That is worth a warning, because the age leaves out the retry's time in transit, which has no bound. For
    /// example, a retry with the age 1 s is delayed for a minute. The first attempt then seems 1 s old, so a write from
    /// 30 s ago seems to have come before it, and the retry replaces that write.
    /// </remarks>
    private static bool DependsOnAge(RetryInfo announced)
    {
        // ConcludeFrom has turned the retry into a first attempt, because no replica remembers an earlier one. But a
        // replica's memory reaches back only so far, and only the age says that the first attempt falls within it.
        if (announced.Kind == RetryKind.First)
        {
            return true;
        }

        // The client's revision of the row, from before its first attempt, is better evidence than the age. Without an
        // age there is nothing to warn of.
        if (announced.Revision is not null || announced.AgeMs is null)
        {
            return false;
        }

        // Otherwise a later write shows as a row that differs from what an earlier attempt read (StatesBefore). That
        // fails if no replica knows what it read. It also fails if it found no row, because the row may have been
        // written and deleted since, and its tombstone removed.
        return announced.StatesBefore.Count == 0 || announced.StatesBefore.Contains(StateOfMissingRow);
    }

    /// <summary>
    /// Adds what a majority of the replicas knows of earlier attempts. Each response, from
    /// <see cref="AttemptLog.Announce"/>, is <c>trace:u8, state:i64</c>.
    /// </summary>
    private static RetryInfo ConcludeFrom(RetryInfo retry, List<ReadOnlyMemory<byte>> responses)
    {
        if (responses.TrueForAll(response => TraceOf(response) == AttemptTrace.None))
        {
            // No earlier attempt has finished its read phase, and none can any more. So none writes anything.
            return new RetryInfo(RetryKind.First);
        }

        long[] states = [.. responses.Where(response => TraceOf(response) == AttemptTrace.Read).Select(StateOf)];
        return retry with { StatesBefore = states, AreStatesFromMajority = states.Length == responses.Count };
    }

    /// <summary>
    /// <c>Read</c> if an earlier attempt has read the row at that replica, <c>None</c> if none has, and <c>Unknown</c>
    /// if the replica may have forgotten it.
    /// </summary>
    private static AttemptTrace TraceOf(ReadOnlyMemory<byte> response) => (AttemptTrace)response.Span[0];

    /// <summary>For the trace <c>Read</c>: a number that identifies the row as that attempt found it.</summary>
    private static long StateOf(ReadOnlyMemory<byte> response) => BitConverter.ToInt64(response.Span[1..]);
}
