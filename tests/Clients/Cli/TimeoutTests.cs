using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftCluster.Cli;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Cli;

/// <summary>An explicit <c>--timeout</c> replaces the short limits of single steps.</summary>
public sealed class TimeoutTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("status")]
    [InlineData("doctor")]
    [InlineData("failover")]
    public async Task Slow_node_is_waited_for_as_long_as_the_timeout_says(string command)
    {
        const string Status = """{"node":"n1","role":"follower","members":[]}""";
        using var node = new TcpListener(IPAddress.Loopback, 0);
        node.Start();
        var time = new VirtualTime();
        var prompt = new Prompt { Endpoints = $"http://{node.LocalEndpoint}", Time = time };

        var running = prompt.RunAsync(command, "--json", "--timeout", "30s");
        using (var connection = await node.AcceptSocketAsync(Cancellation))
        {
            await connection.ReceiveAsync(new byte[4096], Cancellation);
            time.Advance(TimeSpan.FromSeconds(20));
            // Any further request is refused at once.
            node.Stop();
            var response = $"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {Status.Length}\r\n\r\n{Status}";
            await connection.SendAsync(Encoding.ASCII.GetBytes(response), Cancellation);
        }

        await running;
        // Only a node that has responded has a name. Failover then sends it a second request.
        Assert.Contains(command == "failover" ? "refused" : "n1", prompt.Out + prompt.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", 3, 2)]
    [InlineData("--timeout 1s", 1, 2)]
    [InlineData("--timeout 30s", 1, 15)]
    [InlineData("--timeout 30s", 3, 10)]
    public void Endpoints_share_the_timeout_for_connecting(string line, int endpoints, int seconds)
    {
        var globals = new GlobalOptions();
        var parsed = new RootCommand { globals.Timeout }.Parse(line);

        Assert.Equal(TimeSpan.FromSeconds(seconds), globals.ConnectTimeout(parsed, endpoints));
    }
}
