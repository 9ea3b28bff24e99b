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
    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(1);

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
        if (retry is not { Kind: RetryKind.Repeat })
        {
            return retry;
        }

        var known = await AnnounceAsync(table, storageKey, retry, options, arrivedAt, cancellation)
            .ConfigureAwait(false);
        if (DependsOnAge(known) && TryStartWarning(ref _warnedOfAgeAt))
        {
            LossWarnings.JudgedByAge(services.Logger, table);
        }

        return known;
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
        // Older nodes neither know this request nor identify their attempts.
        if (services.Layouts.Rows.StateVersion < EntryFormats.OfAnnouncedRetries)
        {
            Warn(table, "retries are ordered only after 'raftctl upgrade finish'");
            return retry;
        }

        if (!retry.HasSameKey || options.Attempt is null)
        {
            Warn(table, "the client does not send all attempts under one idempotency key, with their age");
        }

        if (options.Attempt is not { AgeMs: > 0 } attempt)
        {
            return retry;
        }

        var partition = StorageKeys.PartitionOf(storageKey);
        var replicaSet = services.ReplicasOf(partition);
        var quorum = options.QuorumOf(replicaSet, isWrite: true).AtMostMajority;
        // The age of the first attempt includes the time that this retry has waited here. The sum must not overflow.
        var waited = (long)services.Time.GetElapsedTime(arrivedAt).TotalMilliseconds;
        var age = Math.Min(attempt.AgeMs, long.MaxValue - waited) + waited;
        byte[] payload = [.. attempt.Encode(), .. BitConverter.GetBytes(age)];
        var request = new ReplicaRequest(ReplicaRequestKind.AnnounceRetry, storageKey, 0, payload);

        // With small quorums, the node that gets an earlier attempt may contact no other, so all owners are notified.
        var isMajority = !quorum.IsSloppy && quorum.Needed >= replicaSet.Majority;
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node))
        {
            BackgroundTasks.StartJob(
                "retry announcement",
                () => NotifyAsync(table, node, request, isNeeded: !isMajority)
            );
        }

        var round = new ReadRound(quorum, services.Peers, request, services.Local.Attempts.Announce(payload));
        round.Start(localCounts: true);
        using (round.CompleteOnCancellation(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        var responses = round.TakeRecords();
        var responded = responses
            .Index()
            .Aggregate(0ul, (set, one) => one.Item is null ? set : set | (1ul << one.Index));
        // The responses prove something only if they overlap the quorum of every earlier attempt.
        var overlaps =
            retry.HasSameKey
            && isMajority
            && quorum.IsReachedBy(responded)
            && services.ReplicasOf(partition).Version == replicaSet.Version;
        return overlaps ? ApplyTraces(retry, [.. responses.OfType<ReadOnlyMemory<byte>>()]) : retry;
    }

    private async Task NotifyAsync(string table, string node, ReplicaRequest request, bool isNeeded)
    {
        var response = await services.Peers.RequestAsync(node, request, PeerChannel.CopyReads).ConfigureAwait(false);
        if (isNeeded && response is not { IsAccepted: true })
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
    /// by the retry's time in transit, which has no bound. There are two such cases. In the first, no replica remembers
    /// an earlier attempt, but the age decided whether their memory reaches back far enough. In the second, the client
    /// sent no revision, and no earlier attempt is known, or one found no row (the state 0). The row may then have been
    /// written and deleted since, and its tombstone removed.
    /// </summary>
    private static bool DependsOnAge(RetryInfo known) =>
        known.Kind == RetryKind.First
        || (known is { AgeMs: not null, Revision: null } && known.StatesBefore.DefaultIfEmpty().Contains(0));

    /// <summary>
    /// Adds what the replicas know of earlier attempts. Each response is <c>trace:u8, state:i64</c>, from
    /// <see cref="AttemptLog.Announce"/>.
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
