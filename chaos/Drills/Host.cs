using System.Text.RegularExpressions;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Drills;

/// <summary>What a host is meant to be in the cluster.</summary>
internal enum HostRole
{
    Voter,

    /// <summary>A learner that is never promoted, and writes the archive.</summary>
    Learner,

    Replica,

    /// <summary>Any other learner. A procedure leaves none.</summary>
    Spare,

    /// <summary>It runs no node of the cluster.</summary>
    Workstation,
}

/// <summary>
/// One machine, with an address, files and programs of its own. Commands and their output have the paths that the
/// machine would see, such as <c>/etc/raftcluster</c>; <see cref="PathOf"/> says where those really are.
/// </summary>
internal sealed partial class Host(Drill drill, int number, string id, HostRole role, string zone)
{
    public const string Home = "/home/operator";

    private static readonly TimeSpan _commandLimit = TimeSpan.FromMinutes(3);

    private ShellCommand? _unit;

    /// <summary>Its node's name.</summary>
    public string Id => id;

    public HostRole Role { get; set; } = role;

    public string Zone { get; set; } = zone;

    public string Address { get; set; } = $"10.0.0.{number}";

    public string Url => $"https://{Address}:8001";

    public string Peer => $"{Address}:7001";

    /// <summary>The installed programs. A running node keeps its own until it is restarted.</summary>
    public required Release Release { get; set; }

    /// <summary>
    /// Its node's options in the environment, as in <c>node.env</c>, by their names without dashes. They never include
    /// TLS, tokens or the profile, because a command that lacks those must be noticed.
    /// </summary>
    public Dictionary<string, string> Settings { get; } = [];

    /// <summary>The command in its unit file: the one with which its node was started last.</summary>
    public ShellCommand Unit
    {
        get => _unit ?? throw new HarnessException($"{id} has never been started");
        set => _unit = value;
    }

    /// <summary>Its node's data directory.</summary>
    public string Data => Path.GetFullPath(_unit?.ValueOf("--data") ?? "/var/lib/raft", Home);

    /// <summary>Its node's current or last process.</summary>
    public NodeProcess? Node { get; private set; }

    public bool IsUp => Node is { IsUp: true };

    /// <summary>The options for TLS, tokens and the profile, which the examples of the manual leave out.</summary>
    public string Protection =>
        "--profile production --tls-cert /etc/raftcluster/node.crt --tls-key /etc/raftcluster/node.key "
        + "--tls-ca /etc/raftcluster/ca.crt "
        + (
            Role == HostRole.Replica
                ? "--join-token-file /etc/raftcluster/join-token"
                : "--admin-token-file /etc/raftcluster/admin-token"
        );

    /// <summary>The output of all its node's processes.</summary>
    public string Log => File.ReadAllText(LogFile);

    private string Root => $"{Sandbox.Hosts}/{number}";

    private string LogFile => Path.Combine(drill.Folder, $"{id}-host{number}.log");

    /// <summary>The real path of one of its files. A relative path starts in the home directory.</summary>
    public string PathOf(string path) => Translate(Path.GetFullPath(path, Home));

    public string Read(string path) => File.ReadAllText(PathOf(path));

    public void Write(string path, string text) => Sandbox.WriteFile(PathOf(path), text);

    /// <summary>Copies a file or a directory to another host, with <c>cp -a</c>.</summary>
    public async Task CopyAsync(string path, Host to, string target)
    {
        Sandbox.CreateDirectory(Path.GetDirectoryName(to.PathOf(target))!);
        await to.RunAsync($"cp -aT {PathOf(path)} {to.PathOf(target)}");
    }

    /// <summary>Runs a command that is the drill's own, such as one that causes the disaster.</summary>
    public Task<ShellOutput> RunAsync(string command, int? exitCode = 0) =>
        RunAsync(new ShellCommand(command) { ExitCode = exitCode });

    /// <summary>Runs a command in the home directory. <c>raftctl</c> and <c>curl</c> can reach the cluster.</summary>
    /// <exception cref="DrillException">It has another exit code than it should, or does not end.</exception>
    public async Task<ShellOutput> RunAsync(ShellCommand command)
    {
        drill.Record(this, command);
        var start = Sandbox.Shell.With(["-c", $"cd {PathOf(Home)} || exit; {Translate(command.Text)}"]);
        start.RedirectStandardInput = true;
        LaunchedProcess.RemoveInheritedOptions(start);
        foreach (var (name, value) in Variables())
        {
            start.Environment[name] = value;
        }

        start.Environment["RAFT_ENDPOINTS"] = string.Join(',', drill.Voters.Select(voter => voter.Url));
        start.Environment["RAFT_TOKEN_FILE"] = drill.Operator.PathOf(Access.AdminFile);
        start.Environment["RAFT_CA"] = start.Environment["CURL_CA_BUNDLE"] = drill.Operator.PathOf(Access.CaFile);
        using var process = System.Diagnostics.Process.Start(start)!;
        process.StandardInput.Close();
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        var ended = Task.WhenAll(output, error, process.WaitForExitAsync());
        await ended.WaitAsync(_commandLimit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var isLate = !ended.IsCompleted;
        if (isLate)
        {
            process.Kill(entireProcessTree: true);
        }

        await ended;
        var result = new ShellOutput(
            process.ExitCode,
            HostRoot().Replace(await output, ""),
            HostRoot().Replace(await error, "")
        );
        drill.Note($"{result.All}[exit code {result.ExitCode}]");
        DrillException.ThrowUnless(
            !isLate && (command.ExitCode ?? result.ExitCode) == result.ExitCode,
            $"'{command}' {(isLate ? "did not end" : $"exited with {result.ExitCode}, not {command.ExitCode}")}:\n{result.All}"
        );
        return result;
    }

    /// <summary>Repeats a command while the cluster says "not yet".</summary>
    public Task RepeatAsync(ShellCommand command) =>
        drill.UntilAsync(
            $"'{command}' succeeds",
            async () =>
            {
                var answer = await RunAsync(command with { ExitCode = null });
                DrillException.ThrowUnless(answer.ExitCode != 2, $"'{command}' is not a valid command: {answer.All}");
                await Task.Delay(TimeSpan.FromMilliseconds(answer.ExitCode == 0 ? 0 : 400));
                return answer.ExitCode == 0 ? null : answer.All;
            }
        );

    /// <summary>Starts its node, and does not wait for it.</summary>
    /// <param name="unit">The new <see cref="Unit"/>; null to keep it.</param>
    public void Start(ShellCommand? unit = null)
    {
        if (IsUp)
        {
            throw new HarnessException($"{id} is running already");
        }

        Unit = unit ?? Unit;
        drill.Record(this, Unit);
        var variables = Variables();
        foreach (var (name, value) in Settings.Append(new("zone", Zone)))
        {
            variables[$"RAFT_{name.ToUpperInvariant().Replace('-', '_')}"] = Translate(value);
        }

        // The stand-ins for ssh and scp find a host by its address.
        File.Delete($"{Sandbox.Hosts}/{Address}");
        _ = File.CreateSymbolicLink($"{Sandbox.Hosts}/{Address}", Root);
        string[] arguments = ["-c", $"cd {PathOf(Home)} && exec {Translate(Unit.Text)}"];
        Node = new NodeProcess(Sandbox.Shell, id, new Uri(Url), arguments, variables, LogFile);
        Node.Start();
    }

    /// <summary>Stops its node as a service manager would, if it runs.</summary>
    public async Task StopAsync()
    {
        if (IsUp)
        {
            drill.Note($"{id} is stopped");
            var code = await Node!.StopAsync();
            DrillException.ThrowUnless(code == 0, $"{id} did not stop cleanly: {Node.End}");
        }
    }

    public async Task KillAsync()
    {
        if (IsUp)
        {
            drill.Note($"{id} is killed");
            Node!.Kill();
            await Node.GoneAsync();
        }
    }

    /// <summary>Kills its node, and leaves an empty data directory.</summary>
    public async Task LoseDiskAsync()
    {
        await KillAsync();
        drill.Note($"{id} loses its disk");
        if (Directory.Exists(PathOf(Data)))
        {
            Directory.Delete(PathOf(Data), recursive: true);
        }

        Sandbox.CreateDirectory(PathOf(Data));
    }

    /// <summary>Waits until its node exits by itself, with that code.</summary>
    public async Task ExitsAsync(int code)
    {
        await drill.UntilAsync($"{id} exits with code {code}", () => Task.FromResult(IsUp ? "it runs" : null));
        await Node!.GoneAsync();
        DrillException.ThrowUnless(Node.ExitCode == code, $"{id} should exit with code {code}: {Node.End}");
    }

    public override string ToString() => id;

    private Dictionary<string, string> Variables() =>
        new()
        {
            ["PATH"] = string.Join(':', [Sandbox.Bin, .. Release.Folders, "/usr/local/bin", "/usr/bin", "/bin"]),
            ["HOME"] = PathOf(Home),
            ["TMPDIR"] = PathOf($"{Home}/tmp"),
            ["DOTNET_ROOT"] = Sandbox.Dotnet,
        };

    private string Translate(string text) =>
        OwnPath().Replace(text, path => path.Value == "/backups" ? Sandbox.Backups : Root + path.Value);

    [GeneratedRegex(@"(?<=^|[\s,='""])/(?:backups|data|etc/raftcluster|home|mnt|var/lib)(?![\w-])")]
    private static partial Regex OwnPath();

    [GeneratedRegex(Sandbox.Hosts + @"/\d+|/run(?=/backups)")]
    private static partial Regex HostRoot();
}
