using System.Text;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using Answer = RaftCluster.Tests.Node.Http.Answer;
using NodeProcess = RaftCluster.Node.Host.NodeProcess;

namespace RaftCluster.Tests.Node.Tasks;

/// <summary>All that the node's program runs, in this process.</summary>
internal sealed class HostedNode : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly StopSignal _stop = new();
    private readonly HttpClient _http;
    private readonly Task<int> _running;

    public HostedNode(TaskFaults? faults, Member self, string more, string? data = null)
    {
        Self = self;
        _http = new HttpClient { BaseAddress = self.Url };
        string[] backups = more.Contains("--backup-", StringComparison.Ordinal) ? ["--backup-folder", Backups] : [];
        string[] arguments =
        [
            "--data",
            data ?? _folder.Sub("data"),
            .. backups,
            .. $"--node {self.Id} --http {Url} --peer {self.Peer} --log-level none {more}".Trim().Split(' '),
        ];
        _running = RunAsync(faults, arguments);
    }

    /// <summary>Runs a whole command line, whose node is expected at the address of <paramref name="self"/>.</summary>
    public HostedNode(
        Member self,
        string[] arguments,
        HttpMessageHandler? handler = null,
        Dictionary<string, string>? environment = null
    )
    {
        Self = self;
        _http = new HttpClient(handler ?? new SocketsHttpHandler()) { BaseAddress = self.Url };
        _running = RunAsync(faults: null, [.. arguments, "--log-level", "none"], environment);
    }

    public Member Self { get; }

    public Task<int> Exited => _running;

    public string Url => Self.Url.GetLeftPart(UriPartial.Authority);

    public string Backups => _folder.Sub("backups");

    /// <summary>Repeats <c>VERB TARGET BODY</c> until it succeeds. A body may write <c>'</c> for quotes.</summary>
    public Task<Answer> DoAsync(string request, params string[] headers) =>
        UntilAsync(request, static answer => answer.Status < 300, headers);

    /// <summary>Repeats a request until its answer is as wanted.</summary>
    public Task<Answer> UntilAsync(string request, Func<Answer, bool> isWanted, params string[] headers)
    {
        var parts = request.Replace('\'', '"').Split(' ', 3);
        var body = parts.Length > 2 ? Encoding.UTF8.GetBytes(parts[2]) : null;
        Answer? last = null;
        return Eventually.HasAsync($"{parts[0]} {parts[1]} at {Self.Id}", AskAsync, () => $"{last?.Text}");

        async Task<Answer?> AskAsync()
        {
            Assert.False(_running.IsCompleted, $"{Self.Id} has ended");
            try
            {
                last = await TestNode.SendAsync(_http, parts[0], parts[1], body, headers);
                Assert.False(last.Status == 400, last.Text);
                return isWanted(last) ? last : null;
            }
            catch (HttpRequestException)
            {
                // It does not listen yet.
                return null;
            }
        }
    }

    public async Task StopAsync()
    {
        _stop.Request();
        Assert.Equal(ExitCode.Ok, await _running);
    }

    public async ValueTask DisposeAsync()
    {
        _stop.Request();
        await _running;
        _http.Dispose();
        _stop.Dispose();
        _folder.Dispose();
    }

    private Task<int> RunAsync(TaskFaults? faults, string[] arguments, Dictionary<string, string>? environment = null)
    {
        var read = OptionReader.Read(arguments, environment ?? new Dictionary<string, string>());
        var options = Assert.IsType<OptionsResult.Valid>(read).Options;
        return Task.Run(() =>
            NodeProcess.RunAsync(options, _stop, _ => faults?.BeginNode(Self.Url.Authority), TimeProvider.System)
        );
    }
}
