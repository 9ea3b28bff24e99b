using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// The real rules of elections and appends on one thread, in virtual time. A seed replays a run exactly.
/// </summary>
internal sealed partial class ModelCluster : ISimulatedCluster
{
    public static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(600);

    public static readonly TimeSpan HandOverAfter = Timeout * 2;

    private readonly PriorityQueue<Action, (TimeSpan At, long Order)> _events = new();
    private readonly ModelNode[] _nodes;
    private long _order;

    private ModelCluster(int nodes, FailoverMode mode, Random random)
    {
        (Mode, Random, History) = (mode, random, new History(() => Now, nodes));
        Network = new Network(nodes, Timeout, random);
        History.Note(Network.ToString());
        Names = [.. Enumerable.Range(0, nodes).Select(History.NameOf)];
        Priorities = new int[nodes];
        _nodes = [.. StartState.Draw(nodes, random, History).Select((state, node) => new ModelNode(this, node, state))];
    }

    public Network Network { get; }

    public History History { get; }

    public FailoverMode Mode { get; }

    public Random Random { get; }

    public string[] Names { get; }

    public int[] Priorities { get; private set; }

    /// <summary>The node whose disk is low; null for none.</summary>
    public int? LowDisk { get; private set; }

    public TimeSpan Now { get; private set; }

    public ISimulatedNode this[int node] => _nodes[node];

    /// <summary>Runs a seed.</summary>
    public static async Task<History> RunAsync(int seed)
    {
        var random = new Random(seed);
        var (nodes, isManual) = (random.GetItems<int>([2, 3, 3, 3, 4, 5, 5, 7], 1)[0], random.Next(8) == 0);
        var cluster = new ModelCluster(nodes, isManual ? FailoverMode.Manual : FailoverMode.Automatic, random);
        var schedule = new Schedule(cluster, nodes, random, bound: 40);
        await (isManual ? schedule.RunHandOversAsync() : schedule.RunFaultsAsync());
        return cluster.History;
    }

    /// <summary>
    /// Runs a seed with unequal priorities, and perhaps a low disk. After the faults, the best voter must lead.
    /// </summary>
    public static async Task<History> RunWithPrioritiesAsync(int seed)
    {
        var random = new Random(seed);
        var nodes = random.GetItems<int>([3, 3, 4, 5], 1)[0];
        var cluster = new ModelCluster(nodes, FailoverMode.Automatic, random)
        {
            Priorities = random.GetItems<int>([0, 100, 100, 200, 1000], nodes),
            LowDisk = random.Next(2) == 0 ? random.Next(nodes) : null,
        };
        cluster.History.Note($"priorities {string.Join(' ', cluster.Priorities)}, low disk {cluster.LowDisk + 1}");
        int[] all = [.. Enumerable.Range(0, nodes)];
        var highest = all.Where(node => node != cluster.LowDisk).Max(node => cluster.Priorities[node]);
        bool LeadsByRight(int node) =>
            cluster[node].Leads && node != cluster.LowDisk && cluster.Priorities[node] == highest;

        // The longest wait of a voter is 64 election timeouts, and it may pass twice.
        var schedule = new Schedule(cluster, nodes, random, bound: 150);
        await schedule.RunFaultsAsync();
        await schedule.HealAsync(all);
        cluster.Network.IsRough = false;
        await cluster.PassAsync(5);
        await schedule.RequireAsync(() => all.Any(LeadsByRight), () => "no voter of the highest priority leads");
        await cluster.PassAsync(5);
        await schedule.RequireAsync(() => all.Any(LeadsByRight), () => "the best voter has lost the lead");
        var term = all.Max(node => cluster[node].Term);
        await cluster.PassAsync(20);
        cluster.History.Require(all.Max(node => cluster[node].Term) == term, "the leadership does not come to rest");

        // A voter gets the highest priority while it can't reach another follower, which must keep its leader.
        var followers = all.Where(node => !cluster[node].Leads).OrderBy(node => node == cluster.LowDisk).ToArray();
        var (preferred, third) = (followers[0], followers[1]);
        schedule.Do(
            $"prefers {History.NameOf(preferred)}, and cuts its way to",
            [third],
            node => cluster.Network.Cut(preferred, node)
        );
        cluster.Priorities[preferred] = highest + 1;
        await cluster.PassAsync(10);
        cluster.History.Require(!cluster[preferred].Leads, "a priority has left a voter without a leader");
        await schedule.HealAsync(all);
        await schedule.RequireAsync(() => cluster[preferred].Leads, () => "the preferred voter does not lead");
        return cluster.History;
    }

    public Task PassAsync(double timeouts)
    {
        var until = Now + (Timeout * timeouts);
        while (_events.TryPeek(out var action, out var due) && due.At <= until)
        {
            _events.Dequeue();
            Now = due.At;
            action();
        }

        Now = until;
        return Task.CompletedTask;
    }

    public void Kill(int node)
    {
        _nodes[node].IsUp = false;
        foreach (var other in _nodes.Where(other => Network.Connects(node, other.Number)))
        {
            After(Network.Delay(node, other.Number) * 3, other, () => other.FindGone(node));
        }
    }

    public Task StartAsync(int node, Loss loss)
    {
        _nodes[node] = _nodes[node].Restart(loss);
        return Task.CompletedTask;
    }

    public void HandOver(int leader, int heir) => After(default, _nodes[leader], () => _nodes[leader].HandOver(heir));

    public void Call(int node, bool isCalled) => _nodes[node].Call(isCalled);

    /// <summary>A node does something later, if it still runs then.</summary>
    public void After(TimeSpan delay, ModelNode node, Action action) => After(delay, () => node.Run(action));

    /// <summary>A node's timer fires later, unless the node has set it anew by then.</summary>
    public void Wake(TimeSpan delay, ModelNode node, Func<bool> isSet) =>
        After(
            delay,
            () =>
            {
                if (isSet())
                {
                    node.Run(() => { });
                }
            }
        );

    /// <summary>
    /// Sends a request. The answer is null when none comes in time, or the other node is down. An append, which has
    /// <c>bytes</c>, may be disturbed.
    /// </summary>
    public void Ask<T>(
        ModelNode from,
        int to,
        Action<ModelNode, Action<T?>> handle,
        Action<T?> answered,
        int? bytes = null
    )
        where T : class
    {
        var (target, delay, isOpen) = (_nodes[to], Network.Delay(from.Number, to), true);
        void Answer(T? reply)
        {
            if (isOpen)
            {
                isOpen = false;
                answered(reply);
            }
        }

        After(Timeout * 2, from, () => Answer(null));
        if (!target.IsUp && Network.Connects(from.Number, to))
        {
            After(delay * 2, from, () => Answer(null));
        }
        else if (!Network.IsCut(from.Number, to) && Disturb(bytes) is { } there)
        {
            After(
                delay + there,
                target,
                () =>
                    handle(
                        target,
                        reply =>
                        {
                            if (
                                reply is not null
                                && !Network.IsCut(to, from.Number)
                                && Disturb(bytes is null ? null : 0) is { } back
                            )
                            {
                                After(delay + back, from, () => Answer(reply));
                            }
                        }
                    )
            );
        }
    }

    private TimeSpan? Disturb(int? bytes) => bytes is { } length ? Network.Disturb(length) : TimeSpan.Zero;

    private void After(TimeSpan delay, Action action) => _events.Enqueue(action, (Now + delay, _order++));
}
