using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of comparing this node's replica with another.</summary>
/// <param name="Rows">How many rows were compared, including tombstones.</param>
/// <param name="Fetched">How many were missing or older on this node.</param>
/// <param name="Sent">How many were missing or older on the other node.</param>
/// <param name="IsWhole">Whether it reached the end. The other node may have stopped responding.</param>
/// <param name="Completeness">The lowest completeness that the other replica reported meanwhile.</param>
internal readonly record struct Compared(long Rows, long Fetched, long Sent, bool IsWhole, Completeness Completeness)
{
    /// <summary>
    /// Whether the other replica rejected rows, as it does when its disk is low. This node still has all of the other's
    /// rows.
    /// </summary>
    public bool IsOneWay { get; init; }

    /// <summary>The sum of two results.</summary>
    public Compared With(Compared other) =>
        new(Rows + other.Rows, Fetched + other.Fetched, Sent + other.Sent, IsWhole && other.IsWhole, Completeness)
        {
            IsOneWay = IsOneWay || other.IsOneWay,
        };
}

/// <summary>
/// One anti-entropy run: compares this node's replica of a partition with another node's, and repairs both. It sends
/// one hash for each page of rows. If that differs, the other node returns the hash of each row, and the rows that
/// differ are exchanged. No hashes are stored, so writes pay nothing for this.
/// </summary>
/// <param name="parts">This node's replica, and the connections to the others.</param>
/// <param name="node">The other node.</param>
/// <param name="pace">The rate limit; null for full speed.</param>
internal sealed class CopyComparison(CopyParts parts, string node, TokenBucket? pace)
{
    private Compared _sum = new(0, 0, 0, IsWhole: false, Completeness.Complete);

    /// <summary>
    /// Whether this replica fetches rows that it does not have at all. A learner that only delivers its rows does not.
    /// </summary>
    public bool Fetches { get; init; } = true;

    /// <summary>The disk id that the other node must respond with; 0 for any.</summary>
    public ulong Disk { get; init; }

    /// <summary>
    /// If set, the comparison stops when the partition's <see cref="HolderSet.Step"/> changes from this value.
    /// </summary>
    public long? Step { get; init; }

    /// <summary>Compares a partition, and sends each replica the rows that it lacks.</summary>
    public async Task<Compared> RunAsync(long partition, CancellationToken stop)
    {
        var copy = await parts.Own.OpenAsync(CopyKey.TableOf(partition)).ConfigureAwait(false);
        await parts.Gossip.KeepAsync().ConfigureAwait(false);
        // A ping makes the other node finish its pending writes: a disk that this node has lost may have acknowledged
        // one of them.
        if (await AskAsync([CopyRequest.About(CopyQuestion.Ping, partition)], stop)
            .ConfigureAwait(false) is null)
        {
            return _sum;
        }

        for (var left = PlaceRange.Of(partition); !left.IsEmpty;)
        {
            if ((Step is { } step && parts.HoldersOf(partition).Step != step)
                || parts.GivenUp.Blocks(CopyKey.TableOf(partition)))
            {
                return _sum;
            }

            var generation = parts.Gossip.Facts.Generation;
            if (!Fetches)
            {
                // Skip ahead to this replica's next row. The other's rows before it don't matter.
                left = left with { From = copy.Read(left.From, left.To, 1, 0) is [var next] ? next.Place : left.To };
                if (left.IsEmpty)
                {
                    break;
                }
            }

            var page = CopyPage.Read(copy, left);
            if (await AskAsync([page.Compare()], stop).ConfigureAwait(false) is not [var answer])
            {
                return _sum;
            }

            var (covered, differing, lacking) = page.Against(answer);
            differing.RemoveAll(place => !Fetches && copy.Find(place).IsEmpty);
            Lower(answer.Completeness);
            if (await ExchangeAsync(copy, differing, lacking, generation, stop).ConfigureAwait(false) is not { } bytes)
            {
                return _sum;
            }

            _sum = _sum with { Rows = _sum.Rows + covered.Rows.Select(row => row.Place).Union(differing, PlaceComparer.Instance).Count() };
            left = left.Behind(covered.Range);
            await (pace?.PaceAsync(page.Bytes + bytes, stop) ?? Task.CompletedTask).ConfigureAwait(false);
        }

        return _sum with { IsWhole = true };
    }

    /// <returns>How many bytes were fetched; null if this replica did not get all rows.</returns>
    private async Task<long?> ExchangeAsync(LocalCopy copy, List<byte[]> differing, List<KeptRow> lacking, long generation, CancellationToken stop)
    {
        var before = differing.ConvertAll(place => copy.Find(place));
        if (await AskAsync(differing.Select((place, at) => CopyRequest.Read(place, before[at])), stop)
            .ConfigureAwait(false) is not { } theirs)
        {
            return null;
        }

        var intakes = differing.Select((place, at) => parts.Admit(CopyRequest.Write(place, theirs[at].Record, generation))).ToList();
        var merged = await copy.WriteAsync(intakes.ConvertAll(intake => intake.Write)).ConfigureAwait(false);
        var writes = lacking.ConvertAll(row => CopyRequest.Write(row.Place, row.Record, generation));
var fetched = 0;
        for (var at = 0; at < merged.Length; at++)
        {
            Lower(theirs[at].Completeness);
            fetched += merged[at].Span.SequenceEqual(before[at].Span) ? 0 : 1;
            if (theirs[at].Reply != CopyReply.Same && !merged[at].Span.SequenceEqual(theirs[at].Record.Span))
            {
                writes.Add(CopyRequest.Write(differing[at], merged[at], generation));
            }
        }

        var sent = (await AskAsync(writes, stop).ConfigureAwait(false))?.Length;
        parts.Measures.ByComparison.Add(fetched + (sent ?? 0));
        _sum = _sum with { Fetched = _sum.Fetched + fetched, Sent = _sum.Sent + (sent ?? 0), IsOneWay = _sum.IsOneWay || sent is null };
        return intakes.TrueForAll(intake => intake.Answer.IsDone) ? theirs.Sum(answer => (long)answer.Record.Length) : null;
    }

    private async Task<CopyAnswer[]?> AskAsync(IEnumerable<CopyRequest> requests, CancellationToken stop) =>
        await parts.Peers.AskAllAsync(node, requests, stop).ConfigureAwait(false) is { } answers
        && (Disk == 0 || Array.TrueForAll(answers, answer => answer.Disk == Disk))
            ? answers
            : null;

    private void Lower(Completeness completeness) => _sum = completeness < _sum.Completeness ? _sum with { Completeness = completeness } : _sum;
}
