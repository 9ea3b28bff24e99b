using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Serves the requests to this node's replica of the tables without a leader. They arrive in frames from other nodes,
/// or directly from this node. All writes of a frame are applied together, and share one sync.
/// </summary>
/// <param name="parts">The shared services.</param>
/// <param name="entropy">Knows which comparisons have finished.</param>
/// <param name="transition">Prepares for gaining or losing the vote.</param>
/// <param name="delivery">Knows whether this node has rows that the voters may lack.</param>
/// <param name="jobs">Fills and compares partitions.</param>
/// <param name="hurry">Starts the comparisons that are due.</param>
internal sealed class CopyServer(
    CopyParts parts, AntiEntropy entropy, Transition transition, Delivery delivery, PartitionJobs jobs, Action hurry)
{
    /// <summary>
    /// The maximum bytes of records in one response frame. The sender repeats the requests that don't fit.
    /// </summary>
    private const long MostPerAnswer = 2 << 20;

    /// <summary>Serves a frame from another node.</summary>
    public async ValueTask<byte[]> AnswerAsync(ReadOnlyMemory<byte> body)
    {
        var (facts, requests) = CopyFrames.ReadAsk(body);
        var sender = await parts.Guard.HearAsync(facts).ConfigureAwait(false);
        var givenUp = sender is null || parts.Gossip.Facts.Losses.IsEmpty
            ? []
            : parts.GivenUp.UnknownTo(sender.Node, parts.Guard.FactsOf(facts));
        var answers = await AnswerAsync(requests, givenUp).ConfigureAwait(false);
        // Send the gossip state from after the writes: a comparison under newer members may have scanned past these
        // rows before they were written.
        var frame = CopyFrames.Answer(parts.Guard.EncodeFor(sender?.Node), answers);
        parts.Guard.Remember(sender);
        return frame;
    }

    /// <summary>Sends requests to any node's replica, including this node's.</summary>
    /// <returns>The responses; null if one is missing or is a rejection.</returns>
    public async Task<CopyAnswer[]?> AskAsync(
        string node, IEnumerable<CopyRequest> requests, CancellationToken stop,
        PeerChannel channel = PeerChannel.CopyComparisons,
        bool keepsRecords = true)
    {
        if (node != parts.Options.Node)
        {
            return await parts.Peers.AskAllAsync(node, requests, stop, channel, keepsRecords).ConfigureAwait(false);
        }

        if (parts.Gossip.FormerHistory is not null)
        {
            return null;
        }

        var answers = await AnswerAsync([.. requests], givenUp: []).ConfigureAwait(false);
        return Array.TrueForAll(answers, answer => answer.IsDone)
            ? Array.ConvertAll(answers, answer => answer with { Disk = parts.Own.Open().Origin })
            : null;
    }

    /// <summary>
    /// Whether rows that must be set aside block a request. Any such table blocks a ping: otherwise a sweep would
    /// advance, and the loss would be forgotten.
    /// </summary>
    private bool IsBlocked(CopyQuestion question, long table) =>
        question == CopyQuestion.Ping ? parts.GivenUp.BlocksAny : parts.GivenUp.Blocks(table);

    /// <summary>
    /// Serves requests. <paramref name="givenUp"/> lists the tables that have abandoned the sender's disk.
    /// </summary>
    private async ValueTask<CopyAnswer[]> AnswerAsync(CopyRequest[] requests, long[] givenUp)
    {
        await parts.Gossip.KeepAsync().ConfigureAwait(false);
        var answers = new CopyAnswer[requests.Length];
var writes = new List<CopyWrite>();
var intakes = new List<(int, Intake)>();
var told = 0L;
        for (var at = 0; at < requests.Length; at++)
        {
            var request = requests[at];
var table = CopyKey.TableOf(requests[at].Place);
            if (request.Question is CopyQuestion.Layout or CopyQuestion.Disk)
            {
#if CHAOS
                answers[at] = request.Question == CopyQuestion.Layout ? parts.Layouts.Answer(request) : default;
#endif
                continue;
            }

            if (parts.Tables.IsDropped(table))
            {
                await parts.Own.KeepDropAsync(table).ConfigureAwait(false);
                answers[at] = CopyAnswer.Refuse(CopyRefusal.TableGone);
                continue;
            }

            if (IsBlocked(request.Question, table) || givenUp.Contains(table))
            {
                answers[at] = CopyAnswer.Refuse(CopyRefusal.NotYet);
                continue;
            }

            var copy = await parts.Own.OpenAsync(table).ConfigureAwait(false);
            if (request.Question == CopyQuestion.Write)
            {
                var intake = parts.Admit(request);
                intakes.Add((at, intake));
                writes.Add(intake.Write);
            }
            else if (request.Question == CopyQuestion.Forget)
            {
                answers[at] = CopyAnswer.Kept;
                writes.Add(Forget(request.Place, request.Known));
            }
            else if (told > MostPerAnswer)
            {
                answers[at] = CopyAnswer.Refuse(CopyRefusal.TooMuch);
            }
            else
            {
                // Read the completeness first, so that it holds for the rows that are read afterwards.
                var completeness = copy.Tables.CompletenessOf(CopyKey.PartitionOf(request.Place));
                var answer = request.Question == CopyQuestion.Read
                    ? Read(copy, request)
                    : await TellAsync(copy, table, request).ConfigureAwait(false);
                var exceedsFrame = told > 0 && told + answer.Record.Length > MostPerAnswer;
                answers[at] = exceedsFrame
                    ? CopyAnswer.Refuse(CopyRefusal.TooMuch)
                    : answer with { Completeness = completeness };
                told += answer.Record.Length;
            }
        }

        await parts.Own.Open().ApplyAsync(writes).ConfigureAwait(false);
        foreach (var (at, intake) in intakes)
        {
            answers[at] = intake.Answer;
        }

        TellDisk(requests, answers);
        return answers;
    }

    /// <summary>
    /// Serves the layout and disk requests. This runs after the sync, because a new owner may have scanned past these
    /// rows before they were written, and the sender must then learn of the move.
    /// </summary>
    private void TellDisk(CopyRequest[] requests, CopyAnswer[] answers)
    {
        for (var at = 0; at < requests.Length; at++)
        {
#if CHAOS
            if (answers[at].IsDone && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StepBeforeSync))
            {
                continue;
            }
#endif
            if (requests[at].Question == CopyQuestion.Layout)
            {
                answers[at] = parts.Layouts.Answer(requests[at]);
            }
            else if (requests[at].Question == CopyQuestion.Disk)
            {
                var own = parts.Options;
                answers[at] = new DiskReply(
                    parts.Own.Open().Origin, own.Weight, own.IsDiskLow(), own.Zone ?? own.Node).ToAnswer();
            }
        }
    }

    private CopyAnswer Read(LocalCopy copy, in CopyRequest request)
    {
        var record = copy.Find(request.Place);
        if (WriteAttempt.Read(request.Record.Span) is { } attempt && !parts.Own.Attempts.TryRead(attempt, record.Span))
        {
            return CopyAnswer.Refuse(CopyRefusal.Superseded);
        }

        return CopyRecord.HashOf(record.Span) == request.Known ? CopyAnswer.Same : CopyAnswer.Tell(record);
    }

    private CopyWrite Forget(byte[] place, ulong hash) => new(place, kept =>
    {
        if (CopyRecord.HashOf(kept.Span) != hash)
        {
            return kept;
        }

        parts.Measures.Forgotten.Add();
        return default;
    });

    private async ValueTask<CopyAnswer> TellAsync(LocalCopy copy, long table, CopyRequest request)
    {
        var partition = CopyKey.PartitionOf(request.Place);
        var rest = PlaceRange.Of(partition) with { From = request.Place };
        switch (request.Question)
        {
            case CopyQuestion.Compare or CopyQuestion.CompareBack:
                return CopyPage.Answer(copy, request);
            case CopyQuestion.State:
                return CopyAnswer.Tell(CopyState.Count(copy, rest, parts.Clock.Now));
            case CopyQuestion.Conflicts:
                var open = CopyKey.IsPlaced(partition)
                    ? PartitionList.FindOpen(copy, request.Place, (int)request.Known)
                    : copy.Several.First(copy, rest, CopyPage.MostRows);
                return CopyAnswer.Tell(
                    CopySums.Write([.. open.Select(place => new KeptRow(place, []))], isWhole: true));
            case CopyQuestion.Ping:
                await copy.DrainAsync().ConfigureAwait(false);
                return new PingReply(parts.Clock.Now, delivery.IsOwed(parts.Gossip.Holders)).ToAnswer();
            case CopyQuestion.Fence:
                parts.Layouts.Learn(table, request.Record.Span);
                await parts.Layouts.KeepAsync(table).ConfigureAwait(false);
                await copy.DrainAsync().ConfigureAwait(false);
                return CopyAnswer.Kept;
            case CopyQuestion.Fill or CopyQuestion.Repair:
                return jobs.Answer(request);
            case CopyQuestion.Strays:
                return Strays.Answer(copy, partition);
            case CopyQuestion.List:
                return PartitionList.Answer(copy, request);
            case CopyQuestion.Repeat:
                return CopyAnswer.Tell(parts.Own.Attempts.Announce(request.Record.Span));
            case CopyQuestion.AcceptLoss:
                await copy.ChangeAsync(tables => tables.Has(table) ? tables.With(table, Completeness.Complete) : tables).ConfigureAwait(false);
                return CopyAnswer.Kept;
            case CopyQuestion.Settled or CopyQuestion.Prepare:
                // The request names the newest table, which this node may not know yet.
                var isDone = parts.Tables.Leaderless.Any(known => known.Created == table)
                    && (request.Question == CopyQuestion.Settled ? entropy.IsSettled(parts.Gossip.Holders) : transition.Prepare(parts.Gossip.Holders));
                hurry();
                return isDone ? CopyAnswer.Same : CopyAnswer.Refuse(CopyRefusal.NotYet);
            default:
                throw new InvalidDataException($"no replica is asked question {request.Question}");
        }
    }
}
