using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Announces the retry of a write to the replicas before it runs. They reject its earlier attempts from then on, and
/// report whether one of those has already read the row, and so may have written it. It logs a warning, at most once a
/// minute, whenever a delayed attempt could still replace a later write.
/// </summary>
/// <seealso cref="AttemptLog"/>
internal sealed class RetryAnnouncer(LeaderlessServices services)
{
    /// <summary>What <see cref="ReplicaRecord.StateOf"/> returns for a row that does not exist.</summary>
    private const long StateOfMissingRow = 0;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(1);

    // The timestamps of the last warning of each kind; 0 for none.
    private long _warnedAt;
    private long _warnedOfAgeAt;

    /// <summary>Announces a retry, and warns if that can't stop its earlier attempts.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="storageKey">The row's storage key.</param>
    /// <param name="retry">What the client reports about earlier attempts.</param>
    /// <param name="options">The write's options, with the table's defaults applied.</param>
    /// <param name="arrivedAt">The timestamp at which the retry reached this node.</param>
    /// <param name="cancellation">Cancels the wait.</param>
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
        // Only a write that its client knows to be a retry is announced.
        if (retry is not { Kind: RetryKind.Repeat })
        {
            return retry;
        }

        var announced = await AnnounceAsync(table, storageKey, retry, options, arrivedAt, cancellation)
            .ConfigureAwait(false);
        if (DependsOnAge(announced) && TryStartWarning(ref _warnedOfAgeAt))
        {
            LossWarnings.JudgedByAge(services.Logger, table);
        }

        return announced;
    }

    /// <summary>Warns if an attempt has written although its retry was announced meanwhile.</summary>
    public void WarnIfSuperseded(string table, WriteAttempt? attempt)
    {
        if (attempt is { } written && services.Local.Attempts.IsSuperseded(written))
        {
            Warn(table, "this node stalled in that attempt, which matters only if its clock is ahead of another's");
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
        var quorum = options.QuorumOf(replicaSet, isWrite: true).AtMostMajority;
        var payload = EncodeAnnouncement(attempt, arrivedAt);
        var request = new ReplicaRequest(ReplicaRequestKind.AnnounceRetry, storageKey, Argument: 0, payload);

        // With small quorums, the node that gets an earlier attempt may contact no other, so all owners are notified.
        // If the write needs a majority, the quorums overlap, and a missed owner does no harm.
        var needsMajority = !quorum.IsSloppy && quorum.Needed >= replicaSet.Majority;
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node))
        {
            BackgroundTasks.StartJob(
                "retry announcement",
                () => NotifyAsync(table, node, request, warnsIfMissed: !needsMajority)
            );
        }

        // Wait only for a quorum. The round treats each response as a record, starting with the local one.
        var round = new ReadRound(quorum, services.Peers, request, services.Local.Attempts.Announce(payload));
        round.Start(localCounts: true);
        using (round.CompleteOnCancellation(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        var responses = round.TakeRecords();
        // A bit for each replica that has responded, by its index.
        var responded = responses
            .Index()
            .Aggregate(0ul, (set, one) => one.Item is null ? set : set | (1ul << one.Index));

        // The responses prove something only if they overlap the quorum of every earlier attempt, and if the replicas
        // can recognize those attempts by their idempotency key. The owners must not have changed meanwhile.
        var hasMajority = needsMajority && quorum.IsReachedBy(responded);
        var isConclusive =
            retry.HasSameKey && hasMajority && services.ReplicasOf(partition).Version == replicaSet.Version;
        return isConclusive ? ApplyTraces(retry, [.. responses.OfType<ReadOnlyMemory<byte>>()]) : retry;
    }

    /// <summary>
    /// Returns the attempt that the replicas can order after the earlier ones; null if there is none. Warns if some
    /// earlier attempt can't be stopped.
    /// </summary>
    private WriteAttempt? AttemptToAnnounce(string table, RetryInfo retry, RowOptions options)
    {
        // Older nodes neither know the announcement nor identify their attempts.
        if (services.Layouts.Rows.StateVersion < EntryFormats.OfAnnouncedRetries)
        {
            Warn(table, "retries are ordered only after 'raftctl upgrade finish'");
            return null;
        }

        if (!retry.HasSameKey || options.Attempt is null)
        {
            Warn(table, "the client does not send all attempts under one idempotency key, with their age");
        }

        // The age 0 marks a first attempt.
        return options.Attempt is { AgeMs: > 0 } ? options.Attempt : null;
    }

    /// <summary>Encodes an attempt, followed by the milliseconds from the first attempt until now.</summary>
    private byte[] EncodeAnnouncement(WriteAttempt attempt, long arrivedAt)
    {
        // Add the time that this retry has waited here. The sum must not overflow.
        var waitedMs = (long)services.Time.GetElapsedTime(arrivedAt).TotalMilliseconds;
        var ageMs = Math.Min(attempt.AgeMs, long.MaxValue - waitedMs) + waitedMs;
        return [.. attempt.Encode(), .. BitConverter.GetBytes(ageMs)];
    }

    private async Task NotifyAsync(string table, string node, ReplicaRequest request, bool warnsIfMissed)
    {
        var response = await services.Peers.RequestAsync(node, request, PeerChannel.CopyReads).ConfigureAwait(false);
        if (warnsIfMissed && response is not { IsAccepted: true })
        {
            Warn(table, $"{node} can't be notified of the retry, and the write needs no majority");
        }
    }

    private void Warn(string table, string reason)
    {
        if (TryStartWarning(ref _warnedAt))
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
    /// Whether only the age that the client reported keeps this retry from undoing a later write. That age is too low
    /// by the retry's time in transit, which has no bound.
    /// </summary>
    private static bool DependsOnAge(RetryInfo announced)
    {
        // ApplyTraces has turned the retry into a first attempt, because no replica remembers an earlier one. But the
        // age decided whether their memory reaches back far enough.
        if (announced.Kind == RetryKind.First)
        {
            return true;
        }

        // A revision from the client is exact. And a retry without an age can't depend on it.
        if (announced.Revision is not null || announced.AgeMs is null)
        {
            return false;
        }

        // The replicas don't know what an earlier attempt read, or it found no row. In the second case the row may have
        // been written and deleted since, and its tombstone removed.
        return announced.StatesBefore.Count == 0 || announced.StatesBefore.Contains(StateOfMissingRow);
    }

    /// <summary>
    /// Adds what the replicas know of earlier attempts. Each response is <c>trace:u8, state:i64</c>, from
    /// <see cref="AttemptLog.Announce"/>. The trace says whether an earlier attempt has read the row at that replica,
    /// and the state identifies the row as it was then.
    /// </summary>
    private static RetryInfo ApplyTraces(RetryInfo retry, List<ReadOnlyMemory<byte>> responses)
    {
        if (responses.TrueForAll(response => response.Span[0] == (byte)AttemptTrace.None))
        {
            // No earlier attempt has reached its quorum, and none can any more.
            return new RetryInfo(RetryKind.First);
        }

        long[] states =
        [
            .. responses
                .Where(response => response.Span[0] == (byte)AttemptTrace.Read)
                .Select(response => BitConverter.ToInt64(response.Span[1..])),
        ];
        return retry with { StatesBefore = states, AreStatesFromMajority = states.Length == responses.Count };
    }
}
