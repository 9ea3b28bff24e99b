using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>A node in this process, whose scheduled backups a test starts and stops.</summary>
internal sealed class ArchivingNode(TestNode node) : IAsyncDisposable
{
    /// <summary>One full backup, and then segments at a pace that only tests can choose.</summary>
    public static readonly BackupSchedule Continuous = new(TimeSpan.FromHours(24), Keep: 7, Increments: 0)
    {
        ArchiveEvery = TimeSpan.FromMilliseconds(20),
        IsArchive = true,
    };

    private readonly TemporaryFolder _data = new();
    private BackupScheduler? _scheduler;

    /// <summary>The file in which the node records which backups are its own.</summary>
    public string Journal => _data.Sub(BackupJournal.FileName);

    public TestNode Node => node;

    public LogLines Log { get; } = new();

    public BackupReport Report => node.Backups.Report!;

    public static async Task<ArchivingNode> CreateAsync(History? history = null, TimeProvider? time = null) =>
        new(
            await TestNode.LeaderAsync(
                history: history,
                prepare: made =>
                {
                    made.Consensus.EntryTime = () => TimeAfter(made.Store.Applied.Time);
                    made.Consensus.HistoryId = (history ?? TestNode.History).ClusterId;

                    // The history id is not final until SetHistoryId.
                    made.Consensus.Shown = status => status with { IsConfigurationCommitted = false };
                },
                // The tests compare the times of backups with those of files, of S3 servers and of the restore command.
                time: time ?? TimeProvider.System
            )
        );

    /// <summary>Runs <c>raftcluster-node backup</c>.</summary>
    public static async Task<CommandRun> RunAsync(params string[] words)
    {
        using var output = new StringWriter { NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        var code = await BackupCommand.RunAsync(words, output, error);
        return new CommandRun(code, output.ToString(), error.ToString());
    }

    /// <summary>Gives the cluster a final history id.</summary>
    public void SetHistoryId(ulong id)
    {
        node.Consensus.HistoryId = id;
        node.Consensus.Shown = status => status;
    }

    public void Start(IBackupStore store, BackupSchedule? schedule = null, TimeProvider? time = null) =>
        _scheduler = new(
            node.Backups,
            store,
            schedule ?? Continuous,
            _data.Path,
            node.Consensus,
            null,
            time ?? TimeProvider.System,
            Log
        );

    /// <summary>Writes a row, and waits until the archive has it.</summary>
    public async Task<AppliedPosition> ArchiveAsync(string key, string value = "value")
    {
        await node.PutAsync(key, value);
        await CatchUpAsync();
        return node.Store.Applied;
    }

    public Task CatchUpAsync() =>
        UntilAsync(report =>
            report is { AnyError: null, Newest: not null }
            && report.Segments!.ArchivedRevision == node.Store.Applied.Revision
        );

    public Task UntilAsync(Func<BackupReport, bool> holds) =>
        Eventually.HoldsAsync("the status changes", () => Task.FromResult(holds(Report)), () => $"{Report}");

    /// <summary>Stops as a node does on a signal. <see cref="StopAsync"/> is more like a crash.</summary>
    public Task StopCleanlyAsync() => _scheduler!.StopAsync();

    public async Task StopAsync()
    {
        await (_scheduler?.DisposeAsync() ?? default);
        _scheduler = null;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await node.DisposeAsync();
        _data.Dispose();
    }

    /// <summary>
    /// The time, in a later millisecond than the previous one. The names of files have whole milliseconds,
    /// so they could not tell the two apart otherwise.
    /// </summary>
    public static long TimeAfter(long previous)
    {
        var millisecond = previous / TimeSpan.MicrosecondsPerMillisecond;
        SpinWait.SpinUntil(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > millisecond);
        return UnixTime.ToMicroseconds(DateTimeOffset.UtcNow);
    }
}

/// <summary>Lists a store that is small enough for a list.</summary>
internal static class StoreListing
{
    public static Task<List<ArchivedFile>> ListAsync(
        this IBackupStore store,
        string? history,
        CancellationToken token
    ) => store.ListAsync(history, start: null, token).ToListAsync(token).AsTask();
}

/// <summary>The result of an offline command.</summary>
internal sealed record CommandRun(int Code, string Output, string Error)
{
    /// <summary>The output of a command that must have succeeded.</summary>
    public JsonElement Json
    {
        get
        {
            Assert.True(Code == 0, Error);
            return JsonElement.Parse(Output);
        }
    }

    /// <summary>Asserts that the command has arrived at a position.</summary>
    public void Reaches(AppliedPosition position) =>
        Assert.Equal(
            (position.Revision, position.StateHash.ToString()),
            (Json.GetProperty("revision").GetInt64(), Json.GetProperty("stateHash").GetString())
        );

    /// <summary>Asserts that the command has failed, with a text in its message.</summary>
    public void Fails(int code, string text)
    {
        Assert.Contains(text, Error, StringComparison.Ordinal);
        Assert.Equal(code, Code);
    }
}
