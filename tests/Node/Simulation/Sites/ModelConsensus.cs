using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>What one process knows of its <see cref="SiteLog"/>. The members never change.</summary>
internal sealed class ModelConsensus(SiteNode node, ProcessTime time, World world) : IConsensus
{
    private readonly Dictionary<SiteEntry, TaskCompletionSource<Proposal>> _proposed = [];
    private TaskCompletionSource _moved = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public SiteNode Node => node;

    public LeadershipInfo Leadership { get; private set; } = new(Role.Follower, null, 0);

    public ConsensusStatus Status =>
        new(
            node.Member,
            Leadership.Role,
            Leadership.Leader,
            Leadership.Term,
            Log.Length,
            Log.Length,
            node.Store.Applied.Index,
            [
                .. node.Site.Nodes.Select(one => new MemberStatus(
                    new ConfiguredMember(one.Member, MemberRole.Voter, Promotion.Auto),
                    null,
                    null
                )),
            ]
        )
        {
            StateVersion = StateVersion,
        };

    public int StateVersion => EntryCodec.Format;

    public ulong HistoryId { get; } = node.Site.History.ClusterId;

    public long LedTerm => Leadership.Role == Role.Leader ? Leadership.Term : 0;

    public TimeProvider Clock => time;

    /// <summary>The nodes of a real cluster agree on this time, however their own clocks differ.</summary>
    public long UnixNow => UnixTime.ToMicroseconds(new ProcessTime(world, node.Site.Skew).GetUtcNow());

    private SiteLog Log => node.Site.Log;

    public void Learn(LeadershipInfo leadership)
    {
        if (leadership != Leadership)
        {
            Leadership = leadership;
            foreach (var response in _proposed.Values)
            {
                response.SetResult(new Proposal.Unknown("the leadership has ended"));
            }

            _proposed.Clear();
            Move();
        }
    }

    public void NoteApplied(SiteEntry entry, IReadOnlyList<Outcome> outcomes)
    {
        if (_proposed.Remove(entry, out var response))
        {
            response.SetResult(new Proposal.Done(outcomes[0], node.Store.Applied.Index, entry.Term));
        }

        Move();
    }

    public async ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    )
    {
        if (LedTerm == 0 || cancellation.IsCancellationRequested)
        {
            return new Proposal.NotLeader();
        }

        var id = new byte[16];
        world.Random.NextBytes(id);
        var bytes = EntryCodec.ComposeEntryForVersion(
            StateVersion,
            RequestId.From(new Guid(id)),
            UnixNow,
            [transaction]
        );
        var entry = new SiteEntry(LedTerm, bytes, world.Now);
        var response = _proposed[entry] = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Log.Append(this, entry);
        await ((Task)response.Task).WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return response.Task.IsCompleted ? await response.Task : new Proposal.Unknown("the time is over");
    }

    public void ProposeDeferred() { }

    public async ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation)
    {
        var begun = time.GetTimestamp();
        for (var pause = world.Between(1, 10); !cancellation.IsCancellationRequested; pause = ModelLog.Heartbeat)
        {
            await Task.Delay(pause, time, CancellationToken.None);
            if (Log.Confirms(this))
            {
                return new ReadIndex(Log.Length, begun);
            }
        }

        return null;
    }

    public ValueTask WaitForAppliedAsync(long index, CancellationToken cancellation) =>
        WaitAsync(() => node.Store.Applied.Index >= index, cancellation);

    public ValueTask WaitForRevisionAsync(long revision, CancellationToken cancellation) =>
        WaitAsync(() => node.Store.Applied.Revision >= revision, cancellation);

    public async ValueTask<Member> WaitForLeaderAsync(CancellationToken cancellation)
    {
        await WaitAsync(() => Leadership.Leader is not null, cancellation);
        return Leadership.Leader!;
    }

    public async ValueTask<long> WaitForLedTermAsync(long known, CancellationToken cancellation)
    {
        await WaitAsync(() => LedTerm != known, cancellation);
        return LedTerm;
    }

    public async ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation)
    {
        using var timeout = new TimeLimit(limit, time, cancellation);
        await WaitAsync(() => Leadership.Leader != known, timeout.Token)
            .AsTask()
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
    }

    public void Fail(StorageException failed) => world.Fail(failed.ToString());

    public ValueTask ResignAsync(CancellationToken cancellation) => throw new NotSupportedException();

    public ValueTask<MembershipResponse> ChangeMembersAsync(MemberChange change, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<LeadershipResult> HandOverAsync(string? to, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<LeadershipResult> FailOverAsync(CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<LeadershipResult> DrainAsync(bool drained, CancellationToken cancellation) =>
        throw new NotSupportedException();

    private async ValueTask WaitAsync(Func<bool> holds, CancellationToken cancellation)
    {
        while (!holds())
        {
            await _moved.Task.WaitAsync(cancellation);
        }
    }

    private void Move()
    {
        _moved.SetResult();
        _moved = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
