using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>
/// Types the commands of one page. A status that the comment of a <c>curl</c> begins with must be answered, and a
/// problem code behind it too; otherwise the command must succeed. Members that a comment shows must be in the answer,
/// and their numbers stand for those of the answer, in later lines too. For other commands a comment may begin with
/// <c>exit code 1</c>. <c>kill -9 PID</c> kills the leader.
/// </summary>
/// <param name="cluster">The nodes that stand for those of <c>raftctl up</c>.</param>
/// <param name="powerShell">Settings with which PowerShell runs the commands; null for <c>sh</c>.</param>
internal sealed partial class PageShell(TestCluster cluster, string? powerShell = null) : IAsyncDisposable
{
    private const string KillLeader = "kill -9 PID";

    private static readonly string[] _known = ["curl ", "raftctl ", "raftcluster-node ", "printf ", "echo ", "date "];

    private readonly Dictionary<string, string> _numbers = [];
    private readonly Dictionary<string, int> _ports = [];
    private readonly List<NodeProcess> _nodes = [];
    private readonly List<string> _assigned =
    [
        powerShell is null
            ? $"raftctl() {{ dotnet '{UpRun.Program()}' \"$@\"; }}"
            : $"{powerShell}; Set-Alias raftctl '{Path.ChangeExtension(UpRun.Program(), null)}'",
    ];

    private string? _event;
    private string _printed = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Whether a line can be typed here.</summary>
    public static bool Knows(string command) =>
        command == KillLeader
        || Assignment().IsMatch(command)
        || Array.Exists(_known, known => command.StartsWith(known, StringComparison.Ordinal));

    /// <summary>Types a line.</summary>
    /// <returns>How it differs from what the comment says; null when it does not.</returns>
    public async Task<string?> TypeAsync(string command, string comment)
    {
        var here = Here(command);
        _printed = "";
        if (command == KillLeader)
        {
            // The node starts again, as under raftctl up.
            var leader = await cluster.LeaderAsync();
            await leader.KillAsync();
            await cluster.LeaderAsync();
            leader.Start();
            await cluster.ReadyAsync();
            return null;
        }

        if (Assignment().IsMatch(command))
        {
            _assigned.Add(here);
            return null;
        }

        if (command.StartsWith("raftcluster-node ", StringComparison.Ordinal))
        {
            await StartAsync(here);
            return null;
        }

        if (Curl().IsMatch(command))
        {
            return await (
                command.Contains(" -N ", StringComparison.Ordinal) ? FollowAsync(here) : CurlAsync(here, comment)
            );
        }

        // All commands of a line must succeed, not only its last.
        var (code, output, error) = await RunAsync(
            $"{(powerShell is null ? "set -e" : "$ErrorActionPreference = 'Stop'")}; {here}"
        );
        _printed = $"{output}\n{error}";
        var expected = ExitCodes().Match(comment) is { Success: true } said
            ? Number().Matches(said.Value).Select(number => int.Parse(number.Value, CultureInfo.InvariantCulture))
            : [0];
        return expected.Contains(code) ? null : $"exit code {code}, {output} {error}";
    }

    /// <summary>
    /// Looks for the lines that a page shows in what the last command printed. <c>…</c> stands for any text, and a
    /// revision for the one of this cluster, in later commands too.
    /// </summary>
    /// <returns>A description of the first line that is missing; null when none is.</returns>
    public string? FindMissing(string[] shown)
    {
        foreach (var line in shown)
        {
            var pattern = string.Join(
                    @"\s+",
                    line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Regex.Escape)
                )
                .Replace("…", ".*", StringComparison.Ordinal);
            var found = Regex.Match(_printed, $"^{Revision().Replace(pattern, @"(\d+)")}$", RegexOptions.Multiline);
            if (!found.Success)
            {
                return $"no line is {line}\n{_printed}";
            }

            if (Revision().Match(pattern) is { Success: true } revision)
            {
                // The first line counts: a lease of an earlier page may end, and raise the revision, at any time.
                _numbers.TryAdd(revision.Value, found.Groups[1].Value);
            }
        }

        return null;
    }

    /// <summary>Leaves the cluster as it was: its own members, and nothing in it.</summary>
    public async ValueTask DisposeAsync()
    {
        var leader = (await cluster.LeaderAsync()).Client;
        foreach (var node in _nodes)
        {
            await TestCluster.RemoveMemberAsync(leader, node.Id);
            await node.DisposeAsync();
        }

        await leader.SendAsync(HttpMethod.Delete, "/v1/kv?all=true", body: null);
        var tables = (await leader.SendAsync(HttpMethod.Get, "/v1/tables", body: null)).Json.GetProperty("items");
        foreach (var table in tables.EnumerateArray().Where(table => !table.TryGetProperty("builtIn", out _)))
        {
            await leader.SendAsync(
                HttpMethod.Delete,
                $"/v1/tables/{table.GetProperty("name").GetString()}",
                body: null
            );
        }
    }

    private async Task StartAsync(string command)
    {
        var words = command.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..];
        var stated = words.Chunk(2).ToDictionary(pair => pair[0], pair => pair[1]);
        string[] known = ["--node", "--data", "--http", "--peer", "--join"];
        var node = new NodeProcess(
            new NodeSettings(
                stated["--node"],
                Path.GetFullPath(stated["--data"], cluster.Folder),
                new Uri(stated["--http"]),
                stated["--peer"],
                Members: null,
                [
                    .. stated
                        .Where(option => !known.Contains(option.Key))
                        .SelectMany(option => (string[])[option.Key, option.Value]),
                ],
                stated.TryGetValue("--join", out var join) ? new Uri(join) : null
            )
        );
        _nodes.Add(node);
        node.Start();
        await node.ReadyAsync();
    }

    /// <summary>A feed has no end: the first event is waited for.</summary>
    private async Task<string?> FollowAsync(string command)
    {
        // Debezium's envelope has no list of changes.
        var member = command.Contains("format=debezium", StringComparison.Ordinal) ? "source" : "changes";

        // In a plain pipe curl would stay until its next event.
        var (code, _, error) = await RunAsync(
            $"""
            rm -f feed; mkfifo feed; {command} -sS --max-time 60 >feed &
            grep -m 1 -q '"{member}":' feed; found=$?; kill $!; exit $found
            """
        );
        return code == 0 ? null : $"no event came: {error}";
    }

    private async Task<string?> CurlAsync(string command, string comment)
    {
        var isSaved = command.Contains(" -O ", StringComparison.Ordinal);
        var (code, output, error) = await RunAsync(
            $"{command} -sS {(isSaved ? "" : "-o answer")} -w '%{{http_code}}' --max-time 60"
        );
        var body = isSaved ? "" : await File.ReadAllTextAsync(Path.Combine(cluster.Folder, "answer"), Cancellation);
        _printed = body;
        var told = $"{output} {error}\n{body}";
        var status = Status().Match(comment);
        if (
            code != 0
            || !(status.Success ? output == status.Groups["status"].Value : output is "200" or "201")
            || (
                output[0] >= '4'
                && status.Groups["code"].Success
                && !body.Contains($"\"code\":\"{status.Groups["code"].Value}\"", StringComparison.Ordinal)
            )
        )
        {
            return told;
        }

        if (EventId().Match(body) is { Success: true } taken)
        {
            _event = taken.Value;
        }

        foreach (Match shown in Member().Matches(comment))
        {
            using var json = JsonDocument.Parse(body[body.IndexOf('{', StringComparison.Ordinal)..]);
            if (
                !json.RootElement.TryGetProperty(shown.Groups["name"].Value, out var value)
                || (shown.Groups["truth"].Success && value.GetRawText() != shown.Groups["truth"].Value)
            )
            {
                return told;
            }

            if (shown.Groups["number"].Success)
            {
                _numbers[shown.Groups["number"].Value] = value.GetRawText();
            }
        }

        return null;
    }

    /// <summary>A line with the nodes, folders and numbers of here.</summary>
    private string Here(string line)
    {
        line = Address().Replace(line, address => $"127.0.0.1:{PortOf(address.Groups["port"].Value)}");
        line = ShownEvent().Replace(line, shown => _event ?? shown.Value);
        line = line.Replace("./data/", $"{cluster.Folder}/", StringComparison.Ordinal);
        return Id()
            .Replace(
                line,
                id =>
                    id.Groups["before"].Value
                    + _numbers.GetValueOrDefault(id.Groups["number"].Value, id.Groups["number"].Value)
            );
    }

    /// <summary>
    /// 8001 to 8003 and 7001 to 7003 are the cluster's nodes, as <c>raftctl up</c> has them; others get ports that
    /// nobody uses.
    /// </summary>
    private int PortOf(string port)
    {
        if (port[1..] is "001" or "002" or "003")
        {
            var settings = cluster.Nodes[port[3] - '1'].Settings;
            return port[0] == '8'
                ? settings.Http.Port
                : int.Parse(settings.Peer.Split(':')[1], CultureInfo.InvariantCulture);
        }

        if (!_ports.TryGetValue(port, out var free))
        {
            _ports[port] = free = FreePorts.Find(1)[0];
        }

        return free;
    }

    private async Task<(int Code, string Output, string Error)> RunAsync(string line)
    {
        var script = string.Join('\n', [.. _assigned, line]);
        string[] words = powerShell is null
            ? ["sh", "-c", script]
            : ["pwsh", "-NoProfile", "-Command", $"{script}\nexit $LASTEXITCODE"];
        using var shell = Process.Start(
            new ProcessStartInfo(words[0], words[1..])
            {
                Environment = { ["RAFT_ENDPOINTS"] = cluster.Endpoints, ["POWERSHELL_TELEMETRY_OPTOUT"] = "1" },
                WorkingDirectory = cluster.Folder,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var (output, error) = (
            shell.StandardOutput.ReadToEndAsync(Cancellation),
            shell.StandardError.ReadToEndAsync(Cancellation)
        );
        await shell.WaitForExitAsync(Cancellation);
        return (shell.ExitCode, await output, await error);
    }

    [GeneratedRegex(@"^(echo [^|]+\|\s+)?curl ")]
    private static partial Regex Curl();

    [GeneratedRegex(@"^\w+=\S+$")]
    private static partial Regex Assignment();

    [GeneratedRegex(@"^(?<status>[1-5]\d\d)\b(?: (?<code>[a-z]+(?:-[a-z]+)*)\b)?")]
    private static partial Regex Status();

    [GeneratedRegex(@"^exit code \d+(?:(?:, | or )\d+)*")]
    private static partial Regex ExitCodes();

    [GeneratedRegex(@"(?<=""id"":"")\d+-\d+-[0-9a-f]{16}")]
    private static partial Regex EventId();

    /// <summary>Pages write this for the id of the event that was taken last.</summary>
    [GeneratedRegex("812-0-3f9c[0-9a-f]*")]
    private static partial Regex ShownEvent();

    [GeneratedRegex(@"\d+")]
    private static partial Regex Number();

    [GeneratedRegex("\"(?<name>\\w+)\":(?:(?<number>\\d+)(?![.\\d])|\\d|…|(?<truth>true|false))")]
    private static partial Regex Member();

    [GeneratedRegex(@"127\.0\.0\.1:(?<port>[78]\d{3})")]
    private static partial Regex Address();

    /// <summary>A revision in the pattern of a line: behind that word, or as the first of several columns.</summary>
    [GeneratedRegex(@"(?<=revision(?:"":|\\s\+))\d+|^\d+(?=\\s\+)")]
    private static partial Regex Revision();

    /// <summary>A number where a lease, a fence, a claim or a revision is named.</summary>
    [GeneratedRegex(
        "(?<before>watch --from |orders --to-revision |/leases/|\\$leases/|lease=|\"claim\":|Raft-Fence: \\w+;)(?<number>\\d+)"
    )]
    private static partial Regex Id();
}
