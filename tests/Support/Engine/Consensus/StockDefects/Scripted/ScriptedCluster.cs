using System.Diagnostics.CodeAnalysis;
using DotNext.Net.Cluster.Consensus.Raft;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Log.Simulation;
using RaftCluster.Tests.Consensus.Simulation;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus.StockDefects.Scripted;

/// <summary>
/// One node, n1, as the product composes it, over a log in memory; all others are scripts that let it lead.
/// </summary>
internal sealed class ScriptedCluster : IAsyncDisposable
{
    private readonly Member[] _members;
    private readonly ModelStore _rows = new();
    private readonly SimulatedStorage _storage;
    private readonly IVoteStore _votes;
    private readonly IRaftLog _log;
    private readonly RaftCore _core;
    private readonly ApplyLoop _applying;

    private ScriptedCluster(
        int nodes,
        int chunkBytes,
        Action<ScriptedCluster, long>? committed,
        int batches = 100,
        FailoverMode failover = FailoverMode.Manual,
        LogLines? log = null
    )
    {
        _members = Members.Of(nodes);
        _storage = new SimulatedStorage(new SimulatedDisk(), ConfigurationAt.Initial(_members), Stop);
        (_votes, _log) = (_storage.Votes, _storage.Log);
        var options = new ConsensusOptions
        {
            Self = _members[0],
            Members = [.. _members],
            ClusterId = 1,
            FirstStateVersion = EntryCodec.Format,
            Failover = failover,
            ElectionTimeout = TimeSpan.FromMinutes(1),
            HeartbeatInterval = TimeSpan.FromMilliseconds(20),
            MaximumChunkBytes = chunkBytes,
            MaximumBatchesInFlight = batches,
        };
        Peers = _members.Skip(1).ToDictionary(member => member.Id, _ => new ScriptedPeer());
        _core = new RaftCore(
            options,
            _storage,
            member => Peers.GetValueOrDefault(member.Id) ?? new ScriptedPeer(),
            TimeProvider.System,
            () => 0.5,
            Stop,
            log?.Factory ?? NullLoggerFactory.Instance
        );
        _applying = new ApplyLoop(
            _log,
            _rows,
            Progress,
            new ProgressGate(0),
            Proposer,
            _core.StateComparison,
            options.Measures,
            TimeProvider.System,
            Stop
        );
        _core.Committed = () =>
        {
            committed?.Invoke(this, Progress.Committed);
            _applying.Wake();
        };
    }

    /// <summary>All parts of n1.</summary>
    public RaftCore Core => _core;

    public RaftNode Raft => _core.Raft;

    /// <summary>The configurations in n1's log.</summary>
    public ConfigurationStore Configurations => _storage.Configurations;

    /// <summary>The newest one of them.</summary>
    public ConfigurationAt Newest => Configurations.Newest(_log);

    /// <summary>Completes when n1 won an election by the votes of too few.</summary>
    public Task Voided
    {
        get
        {
            var voided = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _core.Persistent.OnElectionVoid = () => voided.TrySetResult();
            return voided.Task;
        }
    }

    public CommitProgress Progress => _core.Progress;

    public LeaderReadIndex Proof => _core.LeaderIndex;

    public HandOver HandOver => _core.HandOver;

    public IRaftLog Log => _log;

    public SimulatedDisk Disk => _storage.Disk;

    public Proposer Proposer => _core.Proposer;

    /// <summary>The scripted nodes by their ids: n2, n3, ….</summary>
    public IReadOnlyDictionary<string, ScriptedPeer> Peers { get; }

    /// <summary>The last index of n1's log.</summary>
    public long LastIndex => _log.LastIndex;

    /// <summary>The last index on n1's disk.</summary>
    public long SyncedIndex => _log.SyncedIndex;

    /// <summary>The term that n1 leads or led in.</summary>
    public long LeaderTerm => _core.Persistent.LeaderTerm;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts n1 and waits until it leads.</summary>
    /// <param name="nodes">How many, the scripted ones included.</param>
    /// <param name="chunkBytes">The most bytes of entries in one request.</param>
    /// <param name="prepare">Tells the others what to do, before anything happens.</param>
    /// <param name="committed">Called with each new commit index of n1.</param>
    /// <param name="batches">The most entries in flight to a near majority.</param>
    /// <param name="failover">Whether n1 campaigns by itself when its leader is gone.</param>
    /// <param name="log">Gets the lines that n1 logs.</param>
    public static async Task<ScriptedCluster> LeadAsync(
        int nodes,
        int chunkBytes = 1 << 20,
        Action<ScriptedCluster>? prepare = null,
        Action<ScriptedCluster, long>? committed = null,
        int batches = 100,
        FailoverMode failover = FailoverMode.Manual,
        LogLines? log = null
    )
    {
        var cluster = new ScriptedCluster(nodes, chunkBytes, committed, batches, failover, log);
        prepare?.Invoke(cluster);
        await cluster._core.StartAsync(() => { }, Cancellation);
        await cluster.StandAsync();
        do
        {
            await cluster.Raft.WaitForLeadershipAsync(Cancellation);
        } while (!cluster.Raft.LeadsWithCommit);

        return cluster;
    }

    /// <summary>A cluster whose n1 is not started yet.</summary>
    public static ScriptedCluster Make(int nodes) => new(nodes, 1 << 20, committed: null);

    /// <summary>Starts n1, which counts by the members it began with, whatever its log says.</summary>
    public async Task StartWithFirstMembersAsync()
    {
        Raft.AdoptNewestConfiguration = () => Task.CompletedTask;
        await Raft.AdoptAsync(ClusterConfiguration.Initial(_members), () => true);
        await _core.StartAsync(() => { }, Cancellation);
    }

    /// <summary>Lets n1 stand for election, as a leader's order does.</summary>
    public async Task StandAsync() => Assert.Null(await _core.Elector.TakeOverAsync(Raft.Term, Cancellation));

    /// <summary>Puts a configuration of n1 to this one into n1's log, as an earlier leader's.</summary>
    public void Hold(int voters, long term)
    {
        var at = new ConfigurationAt(_log.LastIndex + 1, term, ClusterConfiguration.Initial(Members.Of(voters)));
        Configurations.StorePending(at);
        _log.Append(term, LogEntryKind.Configuration, ConfigurationCodec.Encode(at.Configuration));
    }

    /// <summary>Proposes a configuration of n1 to this one, without letting the library count by it.</summary>
    /// <returns>Its index, and the library's word that it is committed.</returns>
    public (long Index, Task Committed) Propose(int voters)
    {
        var entry = new ProposedEntry(
            LeaderTerm,
            ConfigurationCodec.Encode(ClusterConfiguration.Initial(Members.Of(voters))),
            LogEntryKind.Configuration
        );
        var committed = Raft.ReplicateAsync(entry, CancellationToken.None).AsTask();
        return (entry.Index, committed);
    }

    /// <summary>An entry with one transaction, as a proposer makes it.</summary>
    public static byte[] Payload(string key) =>
        EntryCodec.ComposeEntry(RequestId.From(Guid.NewGuid()), 1, TestCluster.Put(key, "1"));

    /// <summary>
    /// From now on no other node answers a request for entries before the task is done; then all know of a newer
    /// leader.
    /// </summary>
    public void Hold(Task until)
    {
        foreach (var peer in Peers.Values)
        {
            peer.OnAppend = async request =>
            {
                await until;
                return peer.Reply(request, HeartbeatResult.Rejected, request.Term + 1);
            };
        }
    }

    /// <summary>
    /// Another node was elected meanwhile, without this one, and sends an entry to follow the one at
    /// <paramref name="after"/>.
    /// </summary>
    /// <param name="after">The last index that the two logs share.</param>
    /// <param name="payload">What the other's entry says; null for no entry.</param>
    /// <param name="isCommitted">Whether the other has committed all of it.</param>
    /// <param name="leader">Who it is.</param>
    public async Task HearOfNewLeaderAsync(long after, byte[]? payload, bool isCommitted, string leader = "n2")
    {
        var (term, last) = (_votes.Term + 1, after + (payload is null ? 0 : 1));
        LogEntry[] entries = payload is null ? [] : [new LogEntry(last, term, LogEntryKind.Command, payload)];
        await Raft.OnAppendAsync(
            leader,
            term,
            entries,
            after,
            _log.TermAt(after)!.Value,
            isCommitted ? last : 0,
            Cancellation
        );
    }

    /// <summary>A heartbeat from n2 as the leader of this term, which has the same log.</summary>
    public async Task HearOfLeaderAsync(long term) =>
        await Raft.OnAppendAsync("n2", term, [], LastIndex, _log.TermAt(LastIndex)!.Value, 0, Cancellation);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _core.StopAsync(() => { }, CancellationToken.None);
        await _applying.DrainAsync(CancellationToken.None);
        await _core.DisposeAsync();
        await _storage.DisposeAsync();
        _rows.Dispose();
    }

    [DoesNotReturn]
    private static void Stop(int code, string why) =>
        throw new InvalidOperationException($"the node ended with {code}: {why}");
}
