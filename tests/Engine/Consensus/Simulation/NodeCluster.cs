using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Hashing;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// Whole consensus nodes, with their rows, snapshots and peer protocol, on a network in memory. Time is real, as in
/// <see cref="CoreCluster"/>.
/// </summary>
internal sealed class NodeCluster : IAsyncDisposable
{
    public static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(200);

    private const int MachineCount = 7;

    private readonly DirectoryInfo _directory = MemoryFolders.Create("raft-simulation-");
    private readonly ConcurrentDictionary<MemoryConnection, bool> _connections = [];
    private readonly ConcurrentDictionary<long, ConfigurationAt> _committed = [];
    private readonly Random _random;
    private readonly bool _compacts;
    private readonly long _retainedBytes;
    private readonly int _chunkBytes;

    private NodeCluster(Random random, Coverage coverage)
    {
        var clock = Stopwatch.StartNew();

        // The voters change, so the history can't count majorities. It checks that each leader is complete instead.
        History = new History(() => clock.Elapsed, voters: 1);
        (_random, Coverage, Writes) = (random, coverage, new WriteLedger(History));
        Network = new Network(MachineCount, Timeout, random) { IsRough = random.Next(5) == 0 };
        Machines =
        [
            .. Enumerable
                .Range(0, MachineCount)
                .Select(number => new Machine(number, Path.Combine(_directory.FullName, History.NameOf(number)))),
        ];
        (_compacts, _retainedBytes, _chunkBytes) = (random.Next(2) == 0, random.Next(2) << 14, 1024 << random.Next(4));
        History.Note($"* compacts: {_compacts}, rough: {Network.IsRough}, chunks of {_chunkBytes} bytes");
    }

    public History History { get; }

    public Network Network { get; }

    public Coverage Coverage { get; }

    public WriteLedger Writes { get; }

    public Machine[] Machines { get; }

    /// <summary>The newest configuration that any node has committed.</summary>
    public ConfigurationAt Committed => _committed[_committed.Keys.Max()];

    /// <summary>That configuration, and those that may still be committed after it.</summary>
    public ClusterConfiguration[] Possible
    {
        get
        {
            var newest = Machines.Select(machine => machine.Newest).OfType<ConfigurationAt>().ToArray();
            var committed = Committed;
            var later = newest.Where(one => one.Index > committed.Index && one.Term >= committed.Term);
            return [.. later.Append(committed).Select(one => one.Configuration)];
        }
    }

    /// <summary>The machine that leads in the latest term; null for none.</summary>
    public Machine? Leader =>
        Machines
            .Select(machine => (Machine: machine, Term: machine.Process is { IsUp: true } up ? up.Node.LedTerm : 0))
            .Where(one => one.Term > 0)
            .OrderByDescending(one => one.Term)
            .FirstOrDefault()
            .Machine;

    public static async Task<History> RunAsync(int seed, Coverage coverage)
    {
        // The same draw of consecutive seeds would be alike, and a short range would never begin with one voter.
        var random = new Random((int)XxHash32.HashToUInt32(BitConverter.GetBytes(seed)));
        await using var cluster = new NodeCluster(random, coverage);
        new TaskFailures(NullLogger.Instance, cluster.Fail, TimeProvider.System).UseForFlow();
        try
        {
            await new MemberSchedule(cluster, random).RunAsync();
        }
        catch (Exception failure)
        {
            cluster.History.Require(false, failure.ToString());
        }

        return cluster.History;
    }

    /// <summary>Starts a new cluster on the first machines.</summary>
    public async Task FoundAsync(Member[] founders)
    {
        _committed[0] = ConfigurationAt.Initial(founders);
        foreach (var (machine, member) in Machines.Zip(founders))
        {
            machine.Wipe(member, founders);
            await StartAsync(machine);
        }
    }

    public Machine MachineOf(Member member) => Machines[Machine.NumberAt(member.Peer)];

    /// <summary>Whether a configuration without it was committed after it had joined.</summary>
    public bool WasRemoved(Machine machine) =>
        _committed.Values.Any(one =>
            one.Index > machine.JoinedAt && one.Configuration.Find(machine.Member!.Id)?.Member != machine.Member
        );

    public void OnCommitted(ConfigurationAt configuration) => _committed.TryAdd(configuration.Index, configuration);

    /// <summary>Starts a machine that is down. One that must join stays down if no leader adds it.</summary>
    public async Task StartAsync(Machine machine)
    {
        if (machine.JoinsWith is { } promotion)
        {
            if (await ChangeAsync(new MemberChange.Add(machine.Member!, promotion)) is not { } joined)
            {
                return;
            }

            machine.OnJoined(joined.Now);
        }

        History.Note($"* starts {machine}");
        var options = new ConsensusOptions
        {
            Self = machine.Member!,
            Members = machine.Initial,
            ClusterId = 1,
            ElectionTimeout = Timeout,
            HeartbeatInterval = Timeout / 4,
            PromotionAfter = TimeSpan.Zero,
            // A catch-up takes many appends, so that a restart can fall between them.
            MaximumChunkBytes = _chunkBytes,
            SnapshotBytes = _compacts ? SegmentedLogOptions.MinimumSegmentBytes * 2 : long.MaxValue,
            RetainedLogBytes = _retainedBytes,
            // The operator keeps --join current, so it confirms the members whose addition a node has missed.
            IdentifyAtJoin = () => Committed.Configuration.Members.Select(one => Task.FromResult<Member?>(one.Member)),
        };
        var storage = await NodeStorage.OpenAsync(
            machine.Directory,
            machine.Initial,
            machine.MustRebuild,
            _compacts ? SegmentedLogOptions.MinimumSegmentBytes : 1 << 20,
            (code, why) => Fail(code, $"{machine}: {why}"),
            warning => History.Note($"{History.NameOf(machine.Number)}: {warning}")
        );
        machine.MustRebuild = false;
        machine.Process = new SimulatedProcess(this, machine.Number, options, storage);
        await machine.Process.StartAsync(_random);
    }

    /// <summary>Asks the leader for a change, and repeats that for a while if it may; null if it is not done.</summary>
    public async Task<MembershipResponse.Done?> ChangeAsync(MemberChange change)
    {
        MembershipResponse? response = null;
        using var limit = new CancellationTokenSource(Timeout * 8);
        while (!limit.IsCancellationRequested)
        {
            await (
                Leader?.Process is { } leader ? leader.RunAsync(ended => AskAsync(leader, ended)) : Task.CompletedTask
            );
            if (
                response
                is not (
                    null
                    or MembershipResponse.NotLeader
                    or MembershipResponse.Rejected
                    {
                        Reason: MembershipRejection.ChangeInProgress or MembershipRejection.LearnerBehind
                    }
                )
            )
            {
                break;
            }

            await Task.Delay(Timeout / 4);
        }

        var done = response as MembershipResponse.Done;
        History.Note(
            $"* {change.GetType().Name} {change.Id}: {done?.Now.ToString() ?? response?.ToString() ?? "no leader"}"
        );
        return done;

        async Task AskAsync(SimulatedProcess leader, CancellationToken ended)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(ended, limit.Token);
            response = await leader.Node.ChangeMembersAsync(change, either.Token);
        }
    }

    /// <summary>Lets so many election timeouts pass. Only a node that was removed may exit meanwhile.</summary>
    public async Task PassAsync(double timeouts)
    {
        await Task.Delay(Timeout * timeouts);
        foreach (var machine in Machines.Where(machine => machine.Process?.Exit is not null))
        {
            await StopAsync(machine, isCrash: false);
        }
    }

    /// <inheritdoc cref="Machine.StopAsync"/>
    public async Task StopAsync(Machine machine, bool isCrash)
    {
        if (machine.Process?.Exit is var (code, why))
        {
            History.Note($"* {machine} exits with {code}");
            var isExcluded = code is ExitCode.Removed or ExitCode.JoinRejected;
            History.Require(isExcluded && WasRemoved(machine), $"{machine} exits with {code}: {why}");
            machine.HasExited = true;
            Coverage.Add(Exercised.ExitAfterRemoval);
        }

        await machine.StopAsync(isCrash);
    }

    public async Task<IPeerSocket> ConnectAsync(SimulatedProcess caller, PeerAddress address, CancellationToken token)
    {
        var to = Machine.NumberAt(address);
        await Task.Delay(Network.Delay(caller.Number, to) * 2, token);
        while (!caller.IsUp || !Network.Connects(caller.Number, to))
        {
            await Task.Delay(Timeout / 2, token);
        }

        if (Machines[to].Process is not { IsUp: true, IsListening: true } server)
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        var connection = new MemoryConnection(Network, caller, server);
        _connections[connection] = true;
        if (!caller.IsUp || !server.IsUp)
        {
            connection.Reset();
        }

        _ = ServeAsync(connection);
        return connection;
    }

    public void ResetConnections(SimulatedProcess process)
    {
        foreach (var connection in _connections.Keys.Where(one => one.Caller == process || one.Server == process))
        {
            // The other end learns of it only through the network.
            if (connection.Caller == process)
            {
                connection.Dispose();
            }
            else
            {
                connection.Served.Abort();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        Array.ForEach(Machines, machine => machine.Process?.Kill());
        await Task.WhenAll(Machines.Select(machine => machine.StopAsync(isCrash: true)));
        _directory.Delete(recursive: true);
    }

    private async Task ServeAsync(MemoryConnection connection)
    {
        await connection.Server.RunAsync(_ => connection.Server.Node.ServePeerAsync(connection.Served));
        connection.Served.Abort();
        await connection.Ended;
        _connections.TryRemove(connection, out _);
    }

    private void Fail(int code, string why) => History.Require(false, $"a node exits with {code}: {why}");
}
