using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Simulation;

/// <summary>Carries frames between processes. Each direction between two nodes can be cut or slow by itself.</summary>
internal sealed class Network(World world)
{
    private readonly Dictionary<(object From, object To), TimeSpan> _cutUntil = [];
    private readonly Dictionary<object, TimeSpan> _blockedUntil = [];
    private readonly Dictionary<(object From, object To), (TimeSpan Until, double MaxMs)> _slow = [];
    private readonly double _usualMaxMs = world.Pick<double>([1, 5, 30]);

    public void Cut(object from, object to, TimeSpan time) => _cutUntil[(from, to)] = world.Now + time;

    /// <summary>Drops the connections that a replica opens, as a firewall does. Calls to it still work.</summary>
    public void Block(SimulatedNode from, TimeSpan time) => _blockedUntil[from] = world.Now + time;

    /// <summary>Delays frames, also beyond the time for which their sender waits.</summary>
    public void Slow(object from, object to, TimeSpan time, double maxMs) =>
        _slow[(from, to)] = (world.Now + time, maxMs);

    public void Heal()
    {
        _cutUntil.Clear();
        _blockedUntil.Clear();
        _slow.Clear();
    }

    /// <summary>Whether frames pass in both directions.</summary>
    public bool Joins(object one, object other) => !IsCut(one, other) && !IsCut(other, one);

    public IReplicaLink Link(NodeProcess from, SimulatedNode to) => new CopyLink(this, from, to);

    public bool IsCut(object from, object to) => _cutUntil.GetValueOrDefault((from, to)) > world.Now;

    public TimeSpan Latency(object from, object to) =>
        _slow.GetValueOrDefault((from, to)) is var slow && slow.Until > world.Now
            ? world.Between(5, slow.MaxMs)
            : world.Between(0.1, _usualMaxMs);

    /// <returns>The whole frame of the response; null when none came in time.</returns>
    private Task<byte[]?> CallAsync(
        NodeProcess from,
        SimulatedNode to,
        PeerChannel channel,
        byte[] body,
        TimeSpan limit
    )
    {
        var response = new TaskCompletionSource<byte[]?>();
        var target = to.Process;
        from.Time.After(limit, () => response.TrySetResult(null));
        if (from.Time.HasEnded || IsCut(from.Host, to) || _blockedUntil.GetValueOrDefault(from.Host) > world.Now)
        {
            return response.Task;
        }

        world.Record(body);
        if (target is null)
        {
            Respond(null);
        }
        else
        {
            target.Time.After(
                Latency(from.Host, to),
                () =>
                    world.Start(async () =>
                    {
                        var frame = await target.AnswerAsync(channel, body);
                        Respond(target.Time.HasEnded ? null : frame);
                    })
            );
        }

        return response.Task;

        void Respond(byte[]? frame)
        {
            if (!IsCut(to, from.Host))
            {
                world.Record(frame);
                from.Time.After(Latency(to, from.Host), () => response.TrySetResult(frame));
            }
        }
    }

    private sealed class CopyLink(Network network, NodeProcess from, SimulatedNode to) : IReplicaLink
    {
        public TimeSpan PacingOf(PeerChannel channel) => TimeSpan.FromMilliseconds(network._usualMaxMs);

        public async ValueTask<TReply> CallReplicaAsync<TReply>(
            PeerChannel channel,
            ReadOnlyMemory<byte> frame,
            Func<ReadOnlyMemory<byte>, TReply> read,
            TimeSpan limit,
            CancellationToken token
        )
        {
            var response = await network.CallAsync(from, to, channel, frame[Frame.HeadLength..].ToArray(), limit);
            return response is null
                ? throw new PeerUnavailableException("no response")
                : read(response.AsMemory(Frame.HeadLength));
        }
    }
}
