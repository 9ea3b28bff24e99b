using System.Globalization;
using System.Text.RegularExpressions;
using RaftCluster.Node;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>Injects one fault, and checks the nodes. Every case ends with all acknowledged rows being served.</summary>
internal sealed partial class FileCase(SweptCluster swept, string[] kinds, FileFault fault, bool isRunning)
{
    private const string Serves = "serves";
    private const string Exits = "exits";
    private const string RejectsWrites = "rejects writes";
    private const string NeedsRecovery = "needs recover";
    private const string NeedsMerge = "needs a merge";

    private readonly KnownRows _rows = new(swept.Rows);
    private readonly List<(NodeProcess Node, string Path, string Saved)> _injected = [];

    /// <summary>False if it changes no byte, or leaves only what a node can't tell from valid data.</summary>
    public bool Applies =>
        (isRunning || (fault != FileFault.Replaced && !IsUndetectable))
        && TargetsIn(swept.First, SweptCluster.CopyOf(swept.First, "newer")).Count > 0;

    private NodeProcess[] Intact => [.. swept.Cluster.Nodes.Except(swept.Affected)];

    // A running node has the content of its logs and its small files in memory.
    private bool MustServe =>
        fault != FileFault.Unreadable
        && (FileKinds.Auxiliary.Contains(kinds[0]) || (isRunning && Restorable().IsMatch($"{kinds[0]} {fault}")));

    // A start takes these for a first start, or for a snapshot of the disk.
    private bool IsUndetectable =>
        Intact is []
        && (kinds[0], fault) is (FileKinds.Root, not FileFault.Unreadable) or ("leaderless", FileFault.OlderCopy);

    /// <returns>What the affected nodes did.</returns>
    public async Task<string> RunAsync()
    {
        await swept.ResetAsync();
        var earlier = swept.First.Log.Errors.Count;
        var running = "";
        if (isRunning)
        {
            running = $"{await InjectWhileRunningAsync()}, then ";
        }
        else
        {
            Inject();
        }

        var outcome = IsUndetectable ? Exits : await RestartAsync();
        if (outcome == Exits && !isRunning && swept.Cluster.Nodes.Count == 1)
        {
            // A service manager tries again, and that start meets whatever the first has left.
            Assert.Equal(Exits, await RestartAsync());
        }

        Assert.True(outcome == Serves || !MustServe, $"it {outcome} without need");
        await Task.WhenAll(Intact.Select(_rows.RequireAsync));
        if (outcome != Serves)
        {
            await RepairAsync(outcome);
        }
        else if (!isRunning)
        {
            await CheckBackupAsync();
        }

        Assert.Null(
            swept
                .First.Log.Errors.Skip(earlier)
                .FirstOrDefault(line => line.Contains("/proc/self/fd", StringComparison.Ordinal))
        );
        return running + outcome;
    }

    private static async Task CheckExitAsync(NodeProcess node)
    {
        var code = await node.EndAsync();
        var said = node.Log.Errors[^1];
        Assert.True(
            code == ExitCode.Ok
                || (
                    code is ExitCode.DataFolder or ExitCode.Disk or ExitCode.Corrupt
                    && said.Contains(node.Settings.Data, StringComparison.Ordinal)
                    && Remedy().IsMatch(said)
                ),
            $"exit code {code} without a file and a remedy: {said}"
        );
    }

    private List<(string Path, string? Older)> TargetsIn(NodeProcess node, string data)
    {
        var (paths, older) = (FileKinds.In(data), FileKinds.In(SweptCluster.CopyOf(node, "older")));
        return
        [
            .. kinds
                .Where(paths.ContainsKey)
                .Select(kind => (Path: paths[kind], Older: older.GetValueOrDefault(kind)))
                .Where(target => fault.AppliesTo(target.Path, target.Older)),
        ];
    }

    private void Inject()
    {
        foreach (var node in swept.Affected)
        {
            foreach (var (path, older) in TargetsIn(node, node.Settings.Data))
            {
                _injected.Add((node, path, Path.Combine(SweptCluster.CopyOf(node, "saved"), $"{_injected.Count}")));
                fault.Inject(path, older, _injected[^1].Saved);
            }
        }
    }

    /// <summary>Writes before and after the fault, lets scrubbing run, takes a backup, and stops the nodes.</summary>
    private async Task<string> InjectWhileRunningAsync()
    {
        swept.Start(scrubs: true);
        await swept.ElectAsync();
        await _rows.WriteAsync(swept.First, "before");
        await Task.WhenAll(swept.Affected.Select(_rows.RequireAsync));

        // Otherwise a node could repair or remove the file halfway through.
        Array.ForEach(swept.Affected, node => node.Pause());
        Inject();
        var foreign = _injected
            .Where(one => Directory.Exists(one.Path) && FileKinds.Vital.Contains(kinds[0]))
            .ToDictionary(one => one.Path, one => FileFaults.ContentOf(one.Path));
        Array.ForEach(swept.Affected, node => node.Resume());

        await (
            Intact is [var other, ..] ? _rows.WriteAsync(other, "after") : _rows.TryWriteAsync(swept.First, "after")
        );
        var outcomes = await Task.WhenAll(swept.Affected.Select(ScrubAsync));
        _ = await _rows.AreServedAsync(swept.First);
        await CheckBackupAsync();
        await SweptCluster.StopAsync(swept.Affected);
        await Task.WhenAll(swept.Affected.Select(CheckExitAsync));
        Assert.All(foreign, one => Assert.Equal(one.Value, FileFaults.ContentOf(one.Key)));
        return _injected is [] ? "has no such file" : outcomes[0];
    }

    private static Task<string> ScrubAsync(NodeProcess node)
    {
        // The first pass that ends may have begun before the fault.
        var passes = new HashSet<double>();
        return Eventually.HasAsync(
            "scrubbing ends",
            async () =>
            {
                // Each scrape costs the node as much as a pass.
                await Task.Delay(passes.Count == 0 ? 0 : 400);
                var metric = await KnownRows.MetricsAsync(node);
                passes.Add(metric("scrub_last_success_timestamp_seconds"));
                return !node.IsUp ? Exits
                    : metric("scrub_damaged") > 0 ? "alerts"
                    : passes.Count > 2 ? Serves
                    : null;
            },
            limit: KnownRows.Limit
        );
    }

    private async Task CheckBackupAsync()
    {
        if (await KnownRows.TrySendAsync(swept.First, "/v1/snapshot") is not { Status: 200 } backup)
        {
            return;
        }

        var file = SweptCluster.CopyOf(swept.First, "backup");
        await File.WriteAllBytesAsync(file, backup.Body);
        using var said = new StringWriter();
        Assert.True(await BackupCommand.RunAsync(["verify", file], said, said) == 0, $"the backup is corrupt: {said}");
        Assert.True(
            NumberAfter("stands at  revision") >= _rows.Revision && NumberAfter("carts") >= _rows.LeaderlessRows,
            $"the backup lacks rows: {said}"
        );

        long NumberAfter(string label) =>
            long.Parse("0" + Regex.Match($"{said}", $"{label} ([0-9]+)").Groups[1].Value, CultureInfo.InvariantCulture);
    }

    private Task<string> RestartAsync()
    {
        swept.Start(scrubs: false);
        return Eventually.HasAsync(
            "the node serves, exits or says what it lacks",
            ObserveAsync,
            _rows.ToString,
            KnownRows.Limit
        );
    }

    private async Task<string?> ObserveAsync()
    {
        if (Array.Find(swept.Affected, node => !node.IsUp) is { } exited)
        {
            await CheckExitAsync(exited);
            if (!exited.Log.Errors[^1].Contains("next start", StringComparison.Ordinal))
            {
                return Exits;
            }

            exited.Start();
            return null;
        }

        var checks = await Task.WhenAll(swept.Affected.Select(node => KnownRows.TrySendAsync(node, "/readyz")));
        var (rebuilding, refilling) = (Failing("rebuilt"), Failing("copies"));
        return checks.Contains(null) ? null
            : rebuilding > 1 && (rebuilding == checks.Length || swept.Affected.Any(GetsNoVotes)) ? NeedsRecovery
            : refilling > 1 && swept.Affected.All(HasLostReplica) ? NeedsMerge
            : rebuilding + refilling == 0 && await _rows.AreServedAsync(swept.First) ? Serves
            : await IsKeptReadableAsync() ? RejectsWrites
            : null;

        int Failing(string check) =>
            checks.Count(one => one?.Text.Contains($"[-]{check}:", StringComparison.Ordinal) == true);
    }

    // The only voter keeps running when a read finds a corrupt block, so that its other rows can be exported.
    private async Task<bool> IsKeptReadableAsync() =>
        swept.Cluster.Nodes.Count == 1
        && kinds[0].EndsWith(".sst", StringComparison.Ordinal)
        && (await KnownRows.MetricsAsync(swept.First))("scrub_damaged") > 0
        && await KnownRows.TrySendAsync(swept.First, RowInAffectedStore, put: "{}")
            is { Status: 503, Code: "too-few-copies" };

    private string RowInAffectedStore =>
        kinds[0].StartsWith("leaderless", StringComparison.Ordinal)
            ? $"{KnownRows.Table}/rows/rejected"
            : NodeClient.Row("rejected");

    // One intact node rebuilds the others only if they know that it has all entries of their old logs.
    private static bool GetsNoVotes(NodeProcess node) =>
        node.Log.Errors.TakeLast(15).Count(line => line.Contains("starting an election", StringComparison.Ordinal))
        >= 8;

    // The check "copies" also fails for a moment at each start, until the replica is open.
    private bool HasLostReplica(NodeProcess node) =>
        kinds is ["leaderless"] || Directory.GetDirectories(node.Settings.Data, "leaderless.damaged-*").Length > 0;

    /// <summary>Puts the file back, and does what the manual says.</summary>
    private async Task RepairAsync(string outcome)
    {
        // Until then, a read may fail, but must not be wrong.
        _ = await _rows.AreServedAsync(swept.First);
        await (Intact is [] ? swept.KillAsync() : Task.CompletedTask);
        foreach (var (node, path, saved) in _injected)
        {
            var place = PlaceOf(node.Settings.Data, path);
            FileFaults.Delete(place);
            Directory.Move(saved, place);
        }

        if (outcome == NeedsRecovery)
        {
            await RecoverAsync();
            return;
        }

        swept.Start(scrubs: false);
        if (outcome == NeedsMerge)
        {
            await MergeAsync();
        }

        await _rows.RequireAsync(swept.First);
    }

    /// <summary>Where a file belongs, now that the node may have quarantined its directory.</summary>
    private static string PlaceOf(string data, string path)
    {
        var name = Path.GetRelativePath(data, path);
        var pattern = name.Split('/') switch
        {
            ["leaderless", ..] => "leaderless.damaged-*",
            ["log", not "vote"] => "damaged.*",
            _ => null,
        };
        var aside = pattern is null
            ? null
            : Directory
                .GetDirectories(data, pattern)
                .FirstOrDefault(one => !Directory.Exists(Path.Combine($"{data}-newer", Path.GetFileName(one))));
        return aside is null ? path : Path.Combine([aside, .. name.Split('/')[1..]]);
    }

    private async Task RecoverAsync()
    {
        await SweptCluster.RecoverAsync(swept.Affected);
        var chosen = swept.Affected.Single(node => Path.Exists(Path.Combine(node.Settings.Data, "before-epoch-2")));
        await using var recovered = new NodeProcess(
            chosen.Settings with
            {
                Members = null,
                Options = SweptCluster.Aging,
            }
        );
        recovered.Start();
        await _rows.RequireAsync(recovered);
    }

    private async Task MergeAsync()
    {
        await Task.WhenAll(swept.Affected.Select(node => node.LiveAsync()));
        await Eventually.HoldsAsync(
            "the table continues",
            async () =>
                await swept.First.Client.SendAsync(HttpMethod.Post, $"{KnownRows.Table}/copies?accept-loss=true", null)
                    is { Status: 200 },
            limit: KnownRows.Limit
        );
        await Task.WhenAll(swept.Affected.Select(node => MergeInAsync(node.Settings.Data)));

        static Task MergeInAsync(string data)
        {
            var merge = Path.Combine(data, "leaderless.merge");
            if (Directory.GetDirectories(data, "leaderless.damaged-*") is [var aside, ..])
            {
                Directory.Move(aside, merge);
            }

            return Eventually.HoldsAsync(
                "the rows are merged",
                () => Task.FromResult(!Directory.Exists(merge)),
                limit: KnownRows.Limit
            );
        }
    }

    [GeneratedRegex(@"log/|log Missing|^(identity|configuration|store\.current)")]
    private static partial Regex Restorable();

    [GeneratedRegex(@"next start|start the node again|damage\.md", RegexOptions.IgnoreCase)]
    private static partial Regex Remedy();
}
