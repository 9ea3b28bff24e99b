using System.Collections.Immutable;
using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// An address and a data directory of a <see cref="NodeCluster"/>. Machines are n1, n2 and so on. Members have letters
/// as names, because a name may move to another machine.
/// </summary>
internal sealed class Machine(int number, string directory)
{
    private const int FirstPeerPort = 7001;

    private (bool IsWhole, ConfigurationAt? Newest) _left;

    public int Number => number;

    public string Directory => directory;

    /// <summary>Its name and addresses; null while it was never used.</summary>
    public Member? Member { get; private set; }

    public SimulatedProcess? Process { get; set; }

    /// <summary>What its starts get as <c>--members</c>.</summary>
    public ImmutableArray<Member> Initial { get; private set; } = [];

    /// <summary>The voters with which it began on an empty directory, and would bootstrap a cluster.</summary>
    public Member[] FirstVoters { get; private set; } = [];

    /// <summary>The <c>--promote</c> with which it has yet to join; null if it may start.</summary>
    public Promotion? JoinsWith { get; private set; }

    /// <summary>The index of the configuration with which it joined.</summary>
    public long JoinedAt { get; private set; }

    /// <summary>Whether its next start has <c>--rebuild</c>.</summary>
    public bool MustRebuild { get; set; }

    /// <summary>Whether it has exited because it is no longer a member.</summary>
    public bool HasExited { get; set; }

    /// <summary>Whether it has entries, and all that it ever acknowledged.</summary>
    public bool IsWhole => !HasExited && (Process is { Storage: var storage } ? IsComplete(storage) : _left.IsWhole);

    public ConfigurationAt? Newest => Process?.Storage.Newest ?? _left.Newest;

    public static int NumberAt(PeerAddress address) => address.Port - FirstPeerPort;

    /// <summary>Nothing listens at these addresses.</summary>
    public Member Named(string name) =>
        new(
            name,
            new Uri($"http://127.0.0.1:{8001 + number}"),
            new IPEndPoint(IPAddress.Loopback, FirstPeerPort + number)
        );

    /// <summary>Empties the directory, for a start with <c>--members</c>.</summary>
    public void Wipe(Member self, Member[] members)
    {
        if (System.IO.Directory.Exists(directory))
        {
            System.IO.Directory.Delete(directory, recursive: true);
        }

        (Member, Initial, FirstVoters) = (self, [.. members], members);
        (_left, JoinsWith, HasExited, MustRebuild) = (default, null, false, false);
    }

    /// <summary>Empties the directory, for a start with <c>--join</c>.</summary>
    public void Wipe(Member self, Promotion promotion)
    {
        Wipe(self, members: []);
        JoinsWith = promotion;
    }

    public void OnJoined(ConfigurationAt joined)
    {
        NodeStorage.Join(directory, joined);
        Initial = [.. joined.Configuration.Members.Select(member => member.Member)];
        FirstVoters = [.. joined.Configuration.Voters.Select(voter => voter.Member)];
        (JoinsWith, JoinedAt) = (null, joined.Index);
    }

    /// <summary>Records that it has lost a part of its directory while it was down.</summary>
    public void OnDamaged() => _left.IsWhole = false;

    /// <param name="isCrash">Whether it loses the rows that are only in memory.</param>
    public async Task StopAsync(bool isCrash)
    {
        if (Process is not { Storage: var storage } process)
        {
            return;
        }

        await process.DisposeAsync();
        (_left, Process) = ((IsComplete(storage), storage.Newest), null);
        if (isCrash)
        {
            storage.Rows.Abandon();
        }

        await storage.DisposeAsync();
    }

    public override string ToString() => $"{History.NameOf(number)} ({Member?.Id})";

    private static bool IsComplete(NodeStorage storage) =>
        storage is { IsNew: false, RebuildReason: null, Log.SyncedIndex: > 0 };
}
