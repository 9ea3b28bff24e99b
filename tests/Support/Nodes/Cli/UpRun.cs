using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.Cli;

/// <summary>A <c>raftctl up --json</c> in a process of its own, as built.</summary>
internal sealed class UpRun : IAsyncDisposable
{
    /// <summary>Not a measure of anything: what has not happened by then never will.</summary>
    private static readonly TimeSpan _hang = TimeSpan.FromMinutes(3);

    private readonly Process _process;
    private readonly List<Process> _nodes = [];

    private UpRun(Process process) => _process = process;

    internal static UpRun Start(params string[] args)
    {
        var start = Raftctl(["up", "--json", "--timeout", "170s", .. args]);
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        return new UpRun(Process.Start(start)!);
    }

    /// <summary>How raftctl is started, as built.</summary>
    internal static ProcessStartInfo Raftctl(params string[] args)
    {
        var start = new ProcessStartInfo("dotnet", [Program(), .. args]);
        NodeProcess.RemoveInheritedOptions(start);
        return start;
    }

    internal async Task<Ready> ReadyAsync()
    {
        var line = await NextAsync();
        if (line.GetProperty("event").GetString() != "ready")
        {
            Assert.Fail($"{line}: {await ErrorAsync()}");
        }

        var nodes = line.GetProperty("nodes")
            .EnumerateArray()
            .Select(node => new Node(
                node.GetProperty("id").GetString()!,
                node.GetProperty("http").GetString()!,
                node.GetProperty("pid").GetInt32(),
                node.GetProperty("data").GetString()!
            ))
            .ToArray();
        Array.ForEach(nodes, node => Track(node.Pid));
        return new Ready(line.GetProperty("leader").GetString()!, nodes);
    }

    /// <summary>Reads on until this happens.</summary>
    internal async Task<JsonElement> UntilAsync(string happened)
    {
        while (true)
        {
            var line = await NextAsync();
            if (line.GetProperty("event").GetString() == happened)
            {
                if (happened == "restarted")
                {
                    Track(line.GetProperty("pid").GetInt32());
                }

                return line;
            }
        }
    }

    internal void Terminate() => Signals.Send(_process.Id, Signal.Terminate);

    internal void KillAtOnce() => _process.Kill();

    internal async Task<int> ExitAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(_hang);
        return _process.ExitCode;
    }

    internal Task<string> ErrorAsync() => _process.StandardError.ReadToEndAsync().WaitAsync(_hang);

    /// <summary>Ends when none of the nodes' processes is there any more.</summary>
    internal async Task NodesGoneAsync()
    {
        foreach (var node in _nodes)
        {
            await node.WaitForExitAsync().WaitAsync(_hang);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
            await _process.WaitForExitAsync();
        }

        foreach (var node in _nodes)
        {
            // What a failed test leaves must not outlive it.
            node.Kill();
            if (OperatingSystem.IsWindows())
            {
                // Its files can't be deleted before it has exited.
                await node.WaitForExitAsync().WaitAsync(_hang);
            }

            node.Dispose();
        }

        _process.Dispose();
    }

    private void Track(int pid)
    {
        try
        {
            var node = Process.GetProcessById(pid);
            // Windows soon reuses the id of a process to which nobody has a handle.
            _ = node.SafeHandle;
            _nodes.Add(node);
        }
        catch (Exception gone) when (gone is ArgumentException or InvalidOperationException)
        {
            // It has exited already.
        }
    }

    private async Task<JsonElement> NextAsync()
    {
        var line =
            await _process.StandardOutput.ReadLineAsync().WaitAsync(_hang)
            ?? throw new InvalidOperationException("raftctl ended: " + await ErrorAsync());
        return JsonElement.Parse(line);
    }

    /// <summary>The copy beside the tests lacks the assemblies that they take from ASP.NET Core.</summary>
    internal static string Program()
    {
        var here = new DirectoryInfo(AppContext.BaseDirectory);
        return Path.Combine(Repository.Root, "src", "Cli", "bin", here.Parent!.Name, here.Name, "raftctl.dll");
    }

    internal sealed record Node(string Id, string Http, int Pid, string Data);

    internal sealed record Ready(string Leader, Node[] Nodes);
}
