using RaftCluster.Node.Http.Access;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// A page of another site can do nothing with a node on its reader's machine; all else that asks it goes on.
/// </summary>
public sealed class BrowserGuardTests
{
    private const string Own = "Host: 127.0.0.1:8001";

    /// <summary>verb, headers with | between them, whether it is answered</summary>
    public static TheoryData<string, string, bool> Requests =>
        new()
        {
            // Programs.
            { "PUT", Own, true },
            { "POST", "Host: localhost:8001", true },
            { "GET", "Host: [::1]:8001", true },
            { "GET", "Host: n1.example.com", true },
            { "GET", "Host: host.docker.internal:8001", true },
            { "GET", "Host: raft.localhost", true },
            // The console, also behind a proxy, and a link to it.
            { "PUT", $"{Own}|Sec-Fetch-Site: same-origin|Origin: http://127.0.0.1:8001", true },
            { "PUT", $"{Own}|Sec-Fetch-Site: same-origin|Origin: https://console.example.com", true },
            { "PUT", $"{Own}|Origin: http://127.0.0.1:8001", true },
            { "PUT", $"{Own}|Origin: http://console.example.com|X-Forwarded-Host: console.example.com", true },
            { "PUT", "Host: proxy.example.com|Origin: http://proxy.example.com", true },
            { "GET", $"{Own}|Sec-Fetch-Site: none", true },
            { "GET", $"{Own}|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document", true },
            // Other sites' pages.
            {
                "POST",
                $"{Own}|Origin: https://evil.example|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors",
                false
            },
            { "POST", $"{Own}|Origin: http://127.0.0.1:3000|Sec-Fetch-Site: same-site", false },
            { "POST", $"{Own}|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document", false },
            { "GET", $"{Own}|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: iframe", false },
            { "GET", $"{Own}|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors|Sec-Fetch-Dest: script", false },
            { "POST", $"{Own}|Origin: https://evil.example", false },
            { "POST", $"{Own}|Origin: http://127.0.0.1", false },
            { "POST", $"{Own}|Origin: null", false },
            // Names that lead here for a moment.
            { "GET", "Host: rebind.evil.example:8001", false },
            { "GET", "Host: rebind.evil.example:8001|Sec-Fetch-Site: same-origin", false },
            { "GET", "Host: 127.0.0.1.evil.example", false },
            { "GET", "Host: localhost.evil.example", false },
        };

    [Theory]
    [MemberData(nameof(Requests))]
    public async Task Browser_is_told_by_what_browsers_say(string verb, string headers, bool isAnswered)
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                HttpHosts = ["proxy.example.com"],
            }
        );
        node.Consensus.Joined.Add(node.Self with { Id = "n2", Url = new Uri("http://n1.example.com:8001") });

        // Each protocol of the port.
        foreach (var http in new[] { node.Http, node.Http2 })
        {
            var answer = await TestNode.SendAsync(
                http,
                verb,
                verb == "POST" ? "/v1/txn" : "/v1/kv/a",
                verb == "GET" ? null : "{}"u8.ToArray(),
                headers.Split('|')
            );

            Assert.Equal(isAnswered, answer.Status != 403);
            Assert.True(isAnswered || answer.Code == "foreign-origin", answer.Text);
        }
    }

    [Theory]
    [InlineData("rebind.evil.example", false, true)]
    [InlineData("raftcluster", false, true)]
    [InlineData("raftcluster", true, true)]
    [InlineData("raftcluster.evil.example", true, false)]
    public void Node_that_listens_for_other_hosts_takes_unknown_host_names(string host, bool isLocal, bool isAnswered)
    {
        var request = new Microsoft.AspNetCore.Http.DefaultHttpContext().Request;
        request.Headers.Host = host;

        Assert.Equal(isAnswered, new BrowserGuard(isLocal, [], () => []).Reject(request) is null);
    }
}
