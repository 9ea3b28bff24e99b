using System.Diagnostics;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Cluster;

/// <summary>One node: a real process that can be killed and started again on its data.</summary>
/// <param name="program">The program.</param>
/// <param name="id">Its name.</param>
/// <param name="http">Where its API is.</param>
/// <param name="arguments">How it is started.</param>
/// <param name="environment">Additional environment variables.</param>
/// <param name="output">The file that collects its output across restarts.</param>
internal sealed partial class NodeProcess(
    NodeProgram program,
    string id,
    Uri http,
    IReadOnlyList<string> arguments,
    IReadOnlyDictionary<string, string> environment,
    string output
) : LaunchedProcess
{
    private static readonly TimeSpan _stopBound = TimeSpan.FromSeconds(60);

    private readonly Lock _writing = new();
    private volatile string _lastWords = "";

    /// <summary>Its name.</summary>
    public string Id => id;

    /// <summary>Where its API is.</summary>
    public Uri Http => http;

    /// <summary>A wrapper command that execs the node's program; empty for none.</summary>
    public IReadOnlyList<string> Launcher { get; init; } = [];

    /// <summary>How it ended, for a report.</summary>
    public string End => ExitCode is { } code ? $"exit code {code}, '{_lastWords}'" : "running";

    /// <summary>How each of these ended, for a report.</summary>
    public static string Ends(IEnumerable<NodeProcess> nodes) =>
        string.Join("; ", nodes.Select(node => $"{node.Id}: {node.End}"));

    /// <summary>The last line of its output that starts with <c>raftcluster-node:</c>.</summary>
    public string LastWords => _lastWords;

    /// <summary>Raised when the process has started.</summary>
    public event Action<NodeProcess>? Started;

    /// <summary>Raised when the process has exited, for any reason.</summary>
    public event Action<NodeProcess>? Ended;

    /// <summary>Starts it.</summary>
    /// <param name="launcher">An additional wrapper command that execs the program, for this start only; empty for
    /// none.</param>
    public void Start(params IReadOnlyList<string> launcher) => StartWith(arguments, launcher);

    /// <summary>Starts it on an empty folder, to join the cluster of a node.</summary>
    /// <param name="through">That node's API.</param>
    public void StartJoining(Uri through) =>
        StartWith(
            [
                .. Without(Without(arguments, "--members"), "--cluster-id"),
                "--join",
                through.GetLeftPart(UriPartial.Authority),
            ],
            []
        );

    /// <summary>Configures the same member at free ports and on another directory, without starting it.</summary>
    public NodeProcess Clone(string data)
    {
        var own = new MemberAddress(id, http, ValueOf("--peer"));
        var moved = MemberAddress.Make(1, hasTls: http.Scheme == Uri.UriSchemeHttps)[0] with { Id = id };
        var changed = new Dictionary<string, string>
        {
            [ValueOf("--data")] = data,
            [ValueOf("--http")] = moved.Url.GetLeftPart(UriPartial.Authority),
            [own.Peer] = moved.Peer,
            [ValueOf("--members")] = ValueOf("--members").Replace($"{own}", $"{moved}", StringComparison.Ordinal),
        };
        string[] words = [.. arguments.Select(word => changed.GetValueOrDefault(word, word))];
        return new(program, id, moved.Url, words, new Dictionary<string, string>(), $"{data}.out")
        {
            Launcher = Launcher,
        };

        string ValueOf(string option) => arguments.SkipWhile(word => word != option).ElementAt(1);
    }

    private static IReadOnlyList<string> Without(IReadOnlyList<string> words, string option) =>
        words.ToList().IndexOf(option) is var at and >= 0 ? [.. words.Take(at), .. words.Skip(at + 2)] : words;

    private void StartWith(IReadOnlyList<string> words, IReadOnlyList<string> further)
    {
        Say("---- started");
        string[] command = [.. Launcher, .. further, .. program.Command, .. words];
        var start = new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true };
        SetNodeEnvironment(start, environment);
        Launch(start, Say, Say, () => Ended?.Invoke(this));
        Started?.Invoke(this);
    }

    /// <summary>Waits until the process has exited.</summary>
    public async Task GoneAsync()
    {
        if (ProcessId != 0)
        {
            var code = await WaitForExitAsync(CancellationToken.None).WaitAsync(_stopBound);
            Say($"---- ended with exit code {code}");
        }
    }

    /// <summary>Asks it to stop, as a service manager would.</summary>
    /// <returns>Its exit code.</returns>
    public async Task<int> StopAsync()
    {
        _ = TrySignal(LinuxCalls.Terminate);
        await GoneAsync();
        return ExitCode!.Value;
    }

    /// <summary>Whether a line of a node's log reports an internal error that no injected fault explains.</summary>
    public static bool ReportsSurvivedBug(string line) => SurvivedBug().IsMatch(line);

    [GeneratedRegex(@"internal error in (?!.*(the node exits|(Memory|IO|Canceled|Disposed)Exception))")]
    private static partial Regex SurvivedBug();

    private void Say(string? line)
    {
        if (line is null)
        {
            return;
        }

        if (line.StartsWith("raftcluster-node: ", StringComparison.Ordinal))
        {
            _lastWords = line;
        }

        // Every run fails for a node that ends unasked, and must not pass because the node has survived its bug.
        if (ReportsSurvivedBug(line))
        {
            _lastWords = line;
            Kill();
        }

        lock (_writing)
        {
            File.AppendAllText(output, line + "\n");
        }
    }
}
