using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Subscriptions;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Runs;

/// <summary>
/// Takes backups during a run. Afterwards it restores each into a separate cluster, and records the contents as if a
/// list had returned them at the time of the backup. The regular checks then verify them.
/// </summary>
internal sealed partial class Backups(FaultContext context, Random chance)
{
    /// <summary>Stands for the node in the records of a restored archive.</summary>
    public const string ArchiveName = "archive";

    private const int Kept = 2;

    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The prefixes that are read from a backup, with their workloads. The ledger and the accounts have their own
    /// checks.
    /// </summary>
    private static readonly IReadOnlyList<(string Workload, string Prefix)> _parts =
    [
        (Workload.Ledger, LedgerClient.Prefix),
        (Workload.Bank, BankClient.Prefix),
        (Workload.Backup, "register/"),
        (Workload.Backup, "session/"),
        (Workload.Backup, "list/"),
        (Workload.Backup, "counter/"),
        (Workload.Backup, "locked/"),
        (Workload.Backup, LedgerClient.FillerPrefix),
    ];

    private readonly List<Taken> _taken = [];
    private readonly RestoredEvents _events = new(context);
    private (Taken Full, Taken Increment)? _increment;
    private int _number;

    /// <summary>Takes one now and then, until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        await Until.PassedAsync(_pace, stop);
        while (!stop.IsCancellationRequested)
        {
            await TakeAsync();
            await Until.PassedAsync(_pace * (1 + chance.NextDouble()), stop);
        }
    }

    /// <summary>Takes one from any node.</summary>
    public async Task TakeAsync()
    {
        if (await SaveAsync(query: "") is not { } taken)
        {
            return;
        }

        _taken.Add(taken);
        foreach (var old in _taken[..^Math.Min(Kept, _taken.Count)])
        {
            File.Delete(old.File);
        }

        _taken.RemoveRange(0, Math.Max(0, _taken.Count - Kept));
    }

    private async Task<Taken?> SaveAsync(string query)
    {
        var node = context.Nodes[chance.Next(context.Nodes.Count)];
        var file = Path.Combine(context.Folder, string.Create(CultureInfo.InvariantCulture, $"{++_number}.raftbackup"));
        var asked = new Operation
        {
            Workload = Workload.Backup,
            Process = context.World.NewProcess(),
            Node = node.Id,
            Kind = OperationKind.Save,
            Key = Path.GetFileName(file),
            Begin = context.Journal.Now,
            End = 0,
            Outcome = Outcome.Failed,
        };
        try
        {
            var handler = new SocketsHttpHandler
            {
                UseProxy = false,
                SslOptions = { CertificateChainPolicy = HttpConnection.Trust() },
            };
            using var client = new HttpClient(handler) { BaseAddress = node.Http, Timeout = _timeLimit };
            client.DefaultRequestHeaders.Authorization = HttpConnection.Token.Value is { } token
                ? new("Bearer", token)
                : null;
            using var answer = await client.GetAsync(
                new Uri($"/v1/snapshot{query}", UriKind.Relative),
                HttpCompletionOption.ResponseHeadersRead,
                CancellationToken.None
            );
            if (!answer.IsSuccessStatusCode)
            {
                context.Journal.Add(
                    asked with
                    {
                        End = context.Journal.Now,
                        Error =
                            $"{(int)answer.StatusCode} "
                            + $"{await answer.Content.ReadAsStringAsync(CancellationToken.None)}",
                    }
                );
                return null;
            }

            var revision = long.Parse(answer.Headers.GetValues("Raft-Revision").Single(), CultureInfo.InvariantCulture);
            await using (var stream = File.Create(file))
            {
                await answer.Content.CopyToAsync(stream, CancellationToken.None);
            }

            var done = asked with { End = context.Journal.Now, Outcome = Outcome.Ok, Revision = revision };
            context.Journal.Add(done);
            return new Taken(file, done);
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or OperationCanceledException)
        {
            // The node was killed or paused meanwhile, so the backup is incomplete.
            File.Delete(file);
            context.Journal.Add(asked with { End = context.Journal.Now, Error = broken.Message });
            return null;
        }
    }

    /// <summary>Restores those that are kept, and records what is in them.</summary>
    /// <exception cref="HarnessException">A restored cluster does not respond as expected.</exception>
    public async Task RestoreAllAsync()
    {
        foreach (var backup in _taken)
        {
            await RestoreAsync([backup.File], backup.Save);
        }

        if (_increment is ({ } full, { } increment))
        {
            // What was acknowledged before the full backup began is in every later revision.
            var revision = chance.NextInt64(full.Save.Revision!.Value, increment.Save.Revision!.Value + 1);
            await RestoreAsync(
                [full.File, increment.File, "--to-revision", revision.ToString(CultureInfo.InvariantCulture)],
                increment.Save with
                {
                    Begin = full.Save.Begin,
                    Revision = revision,
                }
            );
        }
    }

    /// <summary>Takes an increment on the oldest backup that is kept, unless that history is dropped.</summary>
    public async Task TakeIncrementAsync()
    {
        if (
            _taken is [var full, ..]
            && await SaveAsync(string.Create(CultureInfo.InvariantCulture, $"?since={full.Save.Revision}")) is { } taken
        )
        {
            _increment = (full, taken);
        }
    }

    /// <summary>
    /// Recovers a copy of one node's folder, after all nodes have converged and stopped. Nothing may be lost.
    /// </summary>
    /// <exception cref="HarnessException">The recovered cluster does not respond as expected.</exception>
    public async Task RecoverAsync()
    {
        var sound = context.Nodes.Where(node => node != context.Rotten).ToList();
        if (_taken is not [.., var last] || sound.Count == 0 || context.Nodes.Any(node => node.IsUp))
        {
            return;
        }

        var (survivor, data) = (sound[chance.Next(sound.Count)], Path.Combine(context.Folder, "recovered"));
        await Tool.RunAsync("cp", "-a", context.Group.DataOf(survivor), data);
        var now = context.Journal.Now;
        await ExamineAsync(
            ["recover", "--data", data, "--i-accept-data-loss"],
            survivor.Id,
            data,
            MemberAddress.Make(1)[0],
            last.Save with
            {
                Key = "recovered",
                Node = survivor.Id,
                Begin = now,
                End = now,
                Revision = null,
            }
        );
    }

    /// <summary>Restores an archive after the nodes have stopped. It must have every acknowledged write.</summary>
    /// <param name="archive">Its directory.</param>
    /// <param name="leaderlessLag">How old the leaderless tables may be, which only full backups contain.</param>
    public Task RestoreArchiveAsync(string archive, TimeSpan leaderlessLag)
    {
        var save = new Operation
        {
            Workload = Workload.Backup,
            Process = context.World.NewProcess(),
            Node = ArchiveName,
            Kind = OperationKind.Save,
            Key = ArchiveName,
            Begin = context.Journal.Now,
            End = context.Journal.Now,
            Outcome = Outcome.Ok,
        };
        return RestoreAsync([archive], save, leaderlessLag);
    }

    private Task RestoreAsync(string[] source, Operation save, TimeSpan leaderlessLag = default)
    {
        var data = Path.Combine(context.Folder, $"restored-{Path.GetFileNameWithoutExtension(save.Key)}");
        var member = MemberAddress.Make(1)[0];
        return ExamineAsync(
            ["backup", "restore", .. source, .. PlaceOf("r1", data, member)],
            "r1",
            data,
            member,
            save,
            leaderlessLag
        );
    }

    private static string[] PlaceOf(string id, string data, MemberAddress member) =>
        ["--data", data, "--node", id, "--http", member.Url.GetLeftPart(UriPartial.Authority), "--peer", member.Peer];

    /// <summary>Runs a command that makes a cluster of one, starts that, and records its rows.</summary>
    private async Task ExamineAsync(
        string[] command,
        string id,
        string data,
        MemberAddress member,
        Operation save,
        TimeSpan leaderlessLag = default
    )
    {
        var (code, said) = await OfflineAsync(command);
        if (code != 0)
        {
            context.Violate(
                new(
                    Checks.Promise.BackupsRestore,
                    $"{save.Key} of {save.Node}",
                    $"'{command[0]}' that succeeds, for all is there",
                    $"exit code {code}, '{said}'"
                )
            );
            return;
        }

        // The node continues far above the restored revision, so only the command names that.
        var reached = RestoredRevision().Match(said) is { Success: true } named
            ? long.Parse(named.Groups[1].ValueSpan, CultureInfo.InvariantCulture)
            : throw new HarnessException($"'{command[0]}' names no revision: {said}");
        if (save.Revision is { } wanted && wanted != reached)
        {
            context.Violate(new(Checks.Promise.BackupsRestore, save.Key, $"revision {wanted}", $"{reached}"));
        }

        save = save with { Revision = reached };

        // The copy is read on loopback without the cluster's tokens, which a recovered node must be told to do without.
        await using var node = new NodeProcess(
            context.Program,
            id,
            member.Url,
            [.. PlaceOf(id, data, member), "--exit-with-parent", "--insecure"],
            new Dictionary<string, string>(),
            $"{data}.out"
        );
        node.Start();
        if (
            await Until.HasAsync(
                _timeLimit,
                async () => await NodeView.OfAsync(node, NodeView.Short) is { Role: "leader" } view ? view : null,
                CancellationToken.None
            )
            is null
        )
        {
            context.Violate(
                new(
                    Checks.Promise.BackupsRestore,
                    save.Key,
                    $"a cluster of one that serves within {_timeLimit.TotalSeconds} s",
                    node.End
                )
            );
            return;
        }

        using var connection = new HttpConnection(node.Http);
        foreach (var (workload, prefix) in _parts)
        {
            var (rows, _) = await Pages.ReadAsync(target => GetAsync(connection, target), prefix);
            context.Journal.Add(
                save with
                {
                    Workload = workload,
                    Kind = OperationKind.List,
                    Key = prefix,
                    Consistency = Consistency.Local,
                    Rows =
                    [
                        .. rows.Select(row =>
                            prefix == LedgerClient.FillerPrefix
                                ? row with
                                {
                                    Value = LedgerClient.Short(row.Value),
                                }
                                : row
                        ),
                    ],
                }
            );
        }

        // A recovered node has only its own partitions, so CopyRecovery checks that case with the other folders.
        if (command[0] == "backup")
        {
            var saved = save with { Begin = save.Begin - (long)leaderlessLag.TotalMicroseconds };
            await RestoredRows.CheckAsync(context, saved, target => GetAsync(connection, target));
        }

        await _events.CheckAsync(save, (method, target, body) => AskAsync(connection, method, target, body));
        await CheckFenceAsync(connection, save);
        node.Kill();
        await node.GoneAsync();
        Directory.Delete(data, recursive: true);
    }

    /// <summary>
    /// A new history must give out no fence that the old one has given, also after the backup was taken.
    /// </summary>
    private async Task CheckFenceAsync(HttpConnection connection, Operation save)
    {
        using var granted = JsonDocument.Parse((await AskAsync(connection, "PUT", "/v1/locks/after-the-run")).Body);
        var fence = granted.RootElement.GetProperty("fence").GetInt64();
        var highest = context.Journal.Records.OfType<Operation>().Max(operation => operation.Fence);
        if (fence <= highest)
        {
            context.Violate(
                new(Checks.Promise.BackupsRestore, $"a lock in {save.Key}", $"a fence above {highest}", $"{fence}")
            );
        }
    }

    private static Task<HttpAnswer> GetAsync(HttpConnection connection, string target) =>
        AskAsync(connection, "GET", target);

    private static async Task<HttpAnswer> AskAsync(
        HttpConnection connection,
        string method,
        string target,
        string? body = null
    )
    {
        try
        {
            var answer = await connection.SendAsync(
                method,
                target,
                body,
                ("Raft-Wait", "20s"),
                ("Content-Type", "application/json")
            );
            return answer.Status is 200 or 201
                ? answer
                : throw new HarnessException(
                    $"a restored cluster answers {method} {target} with {answer.Status} {answer.Text}"
                );
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            throw new HarnessException($"a restored cluster does not answer {method} {target}: {silent.Message}");
        }
    }

    private async Task<(int Code, string Said)> OfflineAsync(string[] arguments)
    {
        using var process = Process.Start(context.Program.With(arguments))!;
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return (process.ExitCode, $"{await output}{await error}".Trim());
    }

    [GeneratedRegex(@"follows revision (\d+),")]
    private static partial Regex RestoredRevision();

    private sealed record Taken(string File, Operation Save);
}
