using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// The disk of a <see cref="ModelNode"/>, watched by the real <see cref="DiskRules"/>. Writes take turns, as they do
/// under the library's lock, so each decides only in its turn how many syncs it needs.
/// </summary>
internal sealed class ModelDisk(ModelCluster cluster, ModelNode node)
{
    private readonly DiskRules _rules = new(TimeSpan.FromSeconds(1), firstProbation: TimeSpan.FromSeconds(30));
    private readonly SyncTimes _syncs = new();
    private readonly Queue<Write> _waiting = [];
    private Write? _running;

    public TimeSpan SyncTime { get; private set; }

    public bool IsSavingVote => _running is { IsVote: true };

    /// <summary>Syncs are instant until this is called, once.</summary>
    public void Slow(TimeSpan syncTime)
    {
        SyncTime = syncTime;
        Tick();
    }

    public void SaveVote(Func<int> syncs, Action done) => Add(new Write(IsVote: true, syncs, done));

    public void SyncLog(Func<int> syncs, Action done) => Add(new Write(IsVote: false, syncs, done));

    public bool Excuses(int voter) => _rules.IsHeldByDisk(cluster.Names[voter], node.Term);

    private void Add(Write write)
    {
        _waiting.Enqueue(write);
        Continue();
    }

    private void Continue()
    {
        while (_running is null && _waiting.TryDequeue(out var write))
        {
            var takes = SyncTime * write.Syncs();
            if (takes == TimeSpan.Zero)
            {
                write.Done();
                continue;
            }

            _running = write;
            cluster.After(takes, node, () => Finish(write));
        }
    }

    private void Finish(Write write)
    {
        if (!write.IsVote)
        {
            _syncs.Add(SyncTime);
        }

        _running = null;
        write.Done();
        Continue();
    }

    private void Tick()
    {
        cluster.After(_rules.Period, node, Tick);
        var isSyncing = _running is { IsVote: false };
        _rules.Tick(new DiskView(_syncs.Count, isSyncing, _syncs.Median, 0, cluster.Names, default, node.Committing));
        if (_rules.NextQuery() is null)
        {
            return;
        }

        var askedAt = _rules.Now;
        foreach (var (voter, name) in cluster.Names.Index().Where(voter => voter.Index != node.Number))
        {
            cluster.Ask<Response>(
                node,
                voter,
                (other, respond) =>
                    respond(new(new(other.Term, other.Applied, other.Disk._rules.SyncTime, false, false))),
                response =>
                {
                    if (response is not null)
                    {
                        _rules.OnReply(name, askedAt, response.Reply, roundTrip: default);
                    }
                }
            );
        }
    }

    private sealed record Write(bool IsVote, Func<int> Syncs, Action Done);

    private sealed record Response(DiskReply Reply);
}
