using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Announces the retry of a write to the replicas before it runs. They reject its earlier attempts from then on, and
/// report whether one of those has already read the row, and so may have written it.
/// </summary>
/// <seealso cref="AttemptLog"/>
internal sealed class RepeatAnnouncement(CopyParts parts)
{
    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(1);

    private long _warnedAt;
    private long _warnedOfAgeAt;

    /// <summary>Announces a retry, and warns if that can't stop its earlier attempts.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="place">The row's storage key.</param>
    /// <param name="repetition">What the client reports about earlier attempts.</param>
    /// <param name="options">The write's options, with the table's defaults applied.</param>
    /// <param name="arrivedAt">The timestamp at which the retry reached this node.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The client's information, with what a majority of the replicas adds to it.</returns>
    public async ValueTask<Repetition?> RunAsync(
        string table, byte[] place, Repetition? repetition, RowOptions options, long arrivedAt,
        CancellationToken cancellation)
    {
        if (repetition is not { Kind: RepeatKind.Repeat })
        {
            return repetition;
        }

        var known = await AnnounceAsync(table, place, repetition, options, arrivedAt, cancellation)
            .ConfigureAwait(false);
        if (DependsOnAge(known) && IsDue(ref _warnedOfAgeAt))
        {
            LossWarnings.JudgedByAge(parts.Logger, table);
        }

        return known;
    }

    /// <summary>Warns if an attempt has written although its retry was announced meanwhile.</summary>
    public void WarnIfSuperseded(string table, WriteAttempt? attempt)
    {
        if (attempt is { } written && parts.Own.Attempts.IsSuperseded(written))
        {
            Warn(table, "this node stalled in that attempt, which matters only if its clock is ahead of another's");
        }
    }

    private async ValueTask<Repetition> AnnounceAsync(
        string table, byte[] place, Repetition repetition, RowOptions options, long arrivedAt,
        CancellationToken cancellation)
    {
        // Older nodes neither know this request nor identify their attempts.
        if (parts.Layouts.Rows.StateVersion < EntryFormats.OfAnnouncedRepeats)
        {
            Warn(table, "retries are ordered only after 'raftctl upgrade finish'");
            return repetition;
        }

        if (!repetition.HasOneKey || options.Attempt is null)
        {
            Warn(table, "the client does not send all attempts under one idempotency key, with their age");
        }

        if (options.Attempt is not { AgeMs: > 0 } attempt)
        {
            return repetition;
        }

        var partition = CopyKey.PartitionOf(place);
        var holders = parts.HoldersOf(partition);
        var quorum = options.QuorumOf(holders, isWrite: true).AtMostMajority;
        var waited = (long)parts.Time.GetElapsedTime(arrivedAt).TotalMilliseconds;
        var age = Math.Min(attempt.AgeMs, long.MaxValue - waited) + waited;
        byte[] question = [.. attempt.Encode(), .. BitConverter.GetBytes(age)];
        var request = new CopyRequest(CopyQuestion.Repeat, place, 0, question);

        // With small quorums, the node that gets an earlier attempt may contact no other, so all owners are notified.
        var isMajority = !quorum.IsSloppy && quorum.Needed >= holders.Majority;
        foreach (var node in holders.Nodes.Where(node => node != parts.Options.Node))
        {
            BackgroundTasks.StartJob("repeat", () => TellAsync(table, node, request, isNeeded: !isMajority));
        }

        var round = new ReadRound(quorum, parts.Peers, request, parts.Own.Attempts.Announce(question));
        round.Start(ownCounts: true);
        using (round.EndWith(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        var answers = round.TakeRecords();
        var answered = answers.Index().Aggregate(0ul, (set, one) => one.Item is null ? set : set | (1ul << one.Index));
        var overlaps = repetition.HasOneKey && isMajority
            && quorum.IsReachedBy(answered) && parts.HoldersOf(partition).Step == holders.Step;
        return overlaps ? Judge(repetition, [.. answers.OfType<ReadOnlyMemory<byte>>()]) : repetition;
    }

    private async Task TellAsync(string table, string node, CopyRequest request, bool isNeeded)
    {
        var answer = await parts.Peers.AskAsync(node, request, PeerChannel.CopyReads).ConfigureAwait(false);
        if (isNeeded && answer is not { IsDone: true })
        {
            Warn(table, $"{node} can't be notified of the retry, and the write needs no majority");
        }
    }

    private void Warn(string table, string reason)
    {
        if (IsDue(ref _warnedAt))
        {
            LossWarnings.LateAttempt(parts.Logger, table, reason);
        }
    }

    private bool IsDue(ref long warnedAt)
    {
        var last = Volatile.Read(ref warnedAt);
        return (last == 0 || parts.Time.GetElapsedTime(last) >= _betweenWarnings)
            && Interlocked.CompareExchange(ref warnedAt, parts.Time.GetTimestamp(), last) == last;
    }

    /// <summary>
    /// Whether the decision rests on the age that the client reported, which excludes the unbounded time in transit. An
    /// attempt that no replica remembers may be a forgotten one, and a row that an attempt found missing may have had a
    /// tombstone since.
    /// </summary>
    private static bool DependsOnAge(Repetition known) => known.Kind == RepeatKind.First
        || (known is { AgeMs: not null, Revision: null } && known.StatesBefore.DefaultIfEmpty().Contains(0));

    private static Repetition Judge(Repetition repetition, List<ReadOnlyMemory<byte>> answers)
    {
        if (answers.TrueForAll(answer => answer.Span[0] == (byte)AttemptTrace.None))
        {
            // No earlier attempt has reached its quorum, and none can any more.
            return new Repetition(RepeatKind.First);
        }

        long[] states =
        [
            .. answers.Where(answer => answer.Span[0] == (byte)AttemptTrace.Read)
                .Select(answer => BitConverter.ToInt64(answer.Span[1..])),
        ];
        return repetition with { StatesBefore = states, IsBeforeExact = states.Length == answers.Count };
    }
}
