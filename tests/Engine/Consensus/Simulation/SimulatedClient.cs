using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// Writes and reads at one node, whatever its role. It stands for the request layer, and forwards as
/// <c>ForwardedProposal</c> and <c>ForwardAttempt</c> do there.
/// </summary>
internal sealed class SimulatedClient(NodeCluster cluster, SimulatedProcess process, Random random)
{
    private ConsensusNode Node => process.Node;

    public async Task RunAsync(CancellationToken ended)
    {
        while (!ended.IsCancellationRequested)
        {
            // Some deadlines end during an election, and most outlast it.
            var timeout = NodeCluster.Timeout * (random.Next(4) == 0 ? random.NextDouble() * 2 : 15);
            var deadline = Node.Clock.GetUtcNow() + timeout;
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(ended);
            limit.CancelAfter(timeout);
            await (random.Next(5) == 0 ? ReadAsync(limit.Token) : WriteAsync(deadline, limit.Token));
            await Task.Delay(NodeCluster.Timeout * random.NextDouble(), ended)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadAsync(CancellationToken token)
    {
        var began = cluster.History.BeginRead();
        var leader = Node.Core.KnownLeader.Leader is { } known ? cluster.MachineOf(known).Process : null;
        var leadership = leader?.Node.Core.Peers.Find(process.Self.Id)?.Stream?.Source;
        var rounds = leadership?.NewestRead;
        if (await Node.ConfirmLeadershipAsync(token) is { } proven)
        {
            cluster.History.Read(process.Number, began, proven.Index);
            cluster.Coverage.Add(Exercised.Read);
            var isWithoutRound =
                leadership is not null && leadership.Term == Node.Core.Raft.Term && leadership.NewestRead == rounds;
            cluster.Coverage.Add(Exercised.ReadWithoutRound, isWithoutRound ? 1 : 0);
        }
    }

    /// <summary>Writes a batch. It repeats rejected writes, which is safe only if the rejections are true.</summary>
    private async Task WriteAsync(DateTimeOffset deadline, CancellationToken token)
    {
        string[] keys = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => cluster.Writes.NextKey())];
        var (value, attempts) = (new string('v', random.Next(400)), random.Next(1, 5));
        for (var attempt = 1; keys.Length > 0 && await FindLeaderAsync(token) is { } leader; attempt++)
        {
            ReadOnlyMemory<byte>[] writes = [.. keys.Select(key => TestCluster.Put(key, value))];
            var isLocal = leader.Id == process.Self.Id;
            var results = isLocal
                ? await Task.WhenAll(writes.Select(one => ProposeAsync(one, token)))
                : await ForwardAsync(leader, writes, isFirst: attempt == 1, deadline, token);
            foreach (var (key, result) in keys.Zip(results))
            {
                cluster.Coverage.Add(
                    result switch
                    {
                        Proposal.Done => isLocal ? Exercised.WriteAtLeader : Exercised.ForwardedWrite,
                        Proposal.Unknown => Exercised.UnknownWrite,
                        _ => Exercised.RejectedWrite,
                    }
                );
            }

            var mayRepeat = attempt < attempts && await WaitForNewLeaderAsync(leader, results, token);
            var repeated = keys.Where((_, at) => mayRepeat && IsRejection(results[at])).ToArray();
            foreach (var (key, result) in keys.Zip(results).Where(write => !repeated.Contains(write.First)))
            {
                cluster.Writes.Record(key, result, $"attempt {attempt} from {process.Self.Id} to {leader.Id}");
            }

            keys = repeated;
        }

        Array.ForEach(keys, key => cluster.Writes.Record(key, new Proposal.NotLeader(), $"at {process.Self.Id}"));
    }

    private Task<Proposal> ProposeAsync(ReadOnlyMemory<byte> write, CancellationToken token)
    {
        var before = process.Storage.Log.LastIndex;
        var result = Node.ProposeAsync(write, Durability.Quorum, token).AsTask();
        var overlaps = process.Storage.Log.LastIndex > before && Node.Core.Progress.Committed < before;
        cluster.Coverage.Add(Exercised.OverlappedEntry, overlaps ? 1 : 0);
        return result;
    }

    private static bool IsRejection(Proposal result) => result is not (Proposal.Done or Proposal.Unknown);

    private async Task<Member?> FindLeaderAsync(CancellationToken token)
    {
        var finding = Node.WaitForLeaderAsync(token).AsTask();
        return await CompletesAsync(finding) && !token.IsCancellationRequested ? await finding : null;
    }

    private async Task<bool> WaitForNewLeaderAsync(Member leader, Proposal[] results, CancellationToken token) =>
        results.Any(IsRejection)
        && await CompletesAsync(Node.WaitForChangeAsync(leader, NodeCluster.Timeout / 4, token).AsTask());

    private async Task<Proposal[]> ForwardAsync(
        Member leader,
        ReadOnlyMemory<byte>[] writes,
        bool isFirst,
        DateTimeOffset deadline,
        CancellationToken token
    )
    {
        var term = isFirst ? process.Storage.Rows.Applied.Term : Node.Leadership.Term;
        var left = TimeSpan.FromTicks(Math.Max(0, (deadline - Node.Clock.GetUtcNow()).Ticks));
        using var watch = Node.WatchAttempt(term, left, firstPart: 0, writes.Length)!;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(token, watch.Settled);
        var results = await Node.ProposeToAsync(leader, writes, left, long.MaxValue, limit.Token, watch.Origin);
        if (results is null)
        {
            return [.. writes.Select(_ => new Proposal.NotLeader())];
        }

        if (watch.Origin.Attempt == 0 || !results.OfType<Proposal.Unknown>().Any())
        {
            return results;
        }

        if (watch.Outcomes() is null && await Node.ConfirmLeadershipAsync(limit.Token) is { } proven)
        {
            await CompletesAsync(Node.WaitForAppliedAsync(proven.Index, limit.Token).AsTask());
        }

        var found = watch.Outcomes();
        foreach (var result in found ?? [])
        {
            cluster.Coverage.Add(result is Proposal.Done ? Exercised.RecoveredWrite : Exercised.DiscardedWrite);
        }

        return found ?? results;
    }

    private static async Task<bool> CompletesAsync(Task wait)
    {
        try
        {
            await wait;
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
