using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>The result of comparing a table's copies.</summary>
/// <param name="Rows">How many rows were compared, tombstones among them.</param>
/// <param name="Fetched">How many this node lacked, or had older.</param>
/// <param name="Sent">How many the other lacked, or had older.</param>
/// <param name="IsWhole">Whether it came to the end: the other may have stopped to answer.</param>
/// <param name="Completeness">The least completeness of the other copy meanwhile.</param>
internal readonly record struct Compared(long Rows, long Fetched, long Sent, bool IsWhole, Completeness Completeness)
{
    /// <summary>Whether the other copy refused rows, as one does whose disk is low. This node still has all of the other's.</summary>
    public bool IsOneWay { get; init; }

    /// <summary>The sum of two results.</summary>
    public Compared With(Compared other) =>
        new(Rows + other.Rows, Fetched + other.Fetched, Sent + other.Sent, IsWhole && other.IsWhole, Completeness)
        {
            IsOneWay = IsOneWay || other.IsOneWay,
        };
}

/// <summary>
/// Anti-entropy: compares this node's copy of a partition with another, a page a request, by one hash. Where that
/// differs, the other tells the hash of each row, and the rows that differ are exchanged. Nothing is stored for this,
/// so a write pays nothing.
/// </summary>
/// <param name="parts">This node's copy, and the way to the other.</param>
/// <param name="node">The other node.</param>
/// <param name="pace">The rate that it keeps to; null for full speed.</param>
internal sealed class CopyComparison(CopyParts parts, string node, TokenBucket? pace)
{
    private Compared _sum = new(0, 0, 0, IsWhole: false, Completeness.Complete);

    /// <summary>Whether this copy takes rows of which it knows nothing. A learner that delivers takes none.</summary>
    public bool Fetches { get; init; } = true;

    /// <summary>The disk that the other node must answer with; 0 for any.</summary>
    public ulong Disk { get; init; }

    /// <summary>The step of the partition, with whose end it ends; null to go on.</summary>
    public long? Step { get; init; }

    /// <summary>Compares a partition, and has both copies get what they lack.</summary>
    public async Task<Compared> RunAsync(long partition, CancellationToken stop)
    {
        var copy = await parts.Own.OpenAsync(CopyKey.TableOf(partition)).ConfigureAwait(false);
        await parts.Gossip.KeepAsync().ConfigureAwait(false);
        // The other finishes its waiting writes first: a disk that this node has lost may have acknowledged one of them.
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
                // The other's rows before this copy's next one don't matter.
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

    /// <returns>How many bytes were fetched; null when this copy did not get all.</returns>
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
        var (writes, fetched) = (lacking.ConvertAll(row => CopyRequest.Write(row.Place, row.Record, generation)), 0);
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
