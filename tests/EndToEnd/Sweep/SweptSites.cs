using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>Two linked sites of real processes, and a receiver for every address that a request gives them.</summary>
internal sealed partial class SweptSites(TestCluster eu, TestCluster us, MockReceiver receiver, string folder)
    : IAsyncDisposable
{
    private const string Admin = "token-of-the-sweep-0123456789abcdef";

    // A request may wait for an hour, and a feed never ends. The sweep then leaves, which is no finding.
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _streamTimeout = TimeSpan.FromMilliseconds(200);

    private readonly HttpClient _http = new(
        new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            MaxResponseDrainSize = 0,
            RequestHeaderEncodingSelector = (_, _) => Encoding.UTF8,
        }
    );

    private readonly Dictionary<NodeProcess, int> _linesRead = [];
    private bool _hasNumberedTables;

    public bool AreUp => Nodes.All(node => node.IsUp);

    private IEnumerable<NodeProcess> Nodes => eu.Nodes.Concat(us.Nodes);

    /// <param name="nodes">The size of the site eu, which gets most requests. The site us has one node.</param>
    public static async Task<SweptSites> StartAsync(int nodes)
    {
        var folder = Directory.CreateTempSubdirectory("raftcluster-sweep-").FullName;
        await File.WriteAllTextAsync($"{folder}/admin", Admin);
        await File.WriteAllTextAsync($"{folder}/sites", $"eu {Admin}\nus {Admin}");
        var receiver = await MockReceiver.StartAsync();
        // Rejected events become dead letters.
        receiver.Answer = async (push, response) =>
        {
            await receiver.NextAsync();
            response.StatusCode = push.Body.Length % 2 == 0 ? 200 : 400;
        };
        string[] options =
        [
            .. "--log-level warning --wait 500ms --webhook-allow 127.0.0.1 --issuer-allow 127.0.0.1".Split(' '),
            .. (string[])["--admin-token-file", $"{folder}/admin", "--site-tokens", $"{folder}/sites", "--site"],
        ];
        var sites = await Task.WhenAll(
            TestCluster.StartAsync(nodes, [.. options, "eu"]),
            TestCluster.StartAsync(1, [.. options, "us"])
        );
        return new SweptSites(sites[0], sites[1], receiver, folder);
    }

    public async Task LinkAsync()
    {
        await InsistAsync(eu, HttpMethod.Put, "/v1/sites/us", UrlsOf(us));
        await InsistAsync(us, HttpMethod.Put, "/v1/sites/eu", UrlsOf(eu));
        await InsistAsync(eu, HttpMethod.Put, "/v1/tables/probe", """{"sites":["eu","us"]}""");
        await ProbeLinksAsync("first");

        static string UrlsOf(TestCluster site) =>
            $$"""{"urls":[{{string.Join(',', site.Nodes.Select(node => $"\"{node.Settings.Url}\""))}}]}""";
    }

    public NodeProcess Choose(Random random, bool mayBeRemote) =>
        mayBeRemote && random.Next(5) == 0 ? us.Nodes[0] : eu.Nodes[random.Next(eu.Nodes.Count)];

    /// <summary>Sends a request once, as the administrator unless it has a token.</summary>
    public async Task<(Reply Reply, JsonObject Headers)> SendAsync(
        NodeProcess node,
        Call call,
        JsonObject request,
        string? token
    )
    {
        await CreateNumberedTablesAsync(request);
        using var message = call.Encode(node.Settings.Url, Confine(request, name: "")!.AsObject());
        message.Headers.Authorization = new("Bearer", token ?? Admin);
        using var timeout = new CancellationTokenSource(_timeout);
        try
        {
            using var response = await _http.SendAsync(
                message,
                HttpCompletionOption.ResponseHeadersRead,
                timeout.Token
            );
            timeout.CancelAfter(response.Content.Headers.ContentLength is null ? _streamTimeout : _timeout);
            var body = response.Content.ReadAsByteArrayAsync(timeout.Token);
            await ((Task)body).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return (
                call.Decode(response, body.IsCompletedSuccessfully ? await body : null),
                new(
                    response.Headers.NonValidated.Select(header =>
                        KeyValuePair.Create(header.Key, ValueOf($"{header.Value}"))
                    )
                )
            );
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            // A node may close the connection of an overlong request. A failure of its own is in its log.
            return (new Reply(IsAccepted: false, $"no response: {failure.Message}"), []);
        }

        static JsonNode? ValueOf(string header) => long.TryParse(header, out var number) ? (JsonNode)number : header;
    }

    /// <summary>The errors and exceptions that the nodes have logged since the last call, and their exits.</summary>
    public async Task<List<string>> TakeFailuresAsync()
    {
        List<string> failures = [];
        foreach (var node in Nodes)
        {
            int? exitCode = node.IsUp ? null : await node.EndAsync();
            var all = node.Log.Errors;
            var lines = all.Skip(_linesRead.GetValueOrDefault(node)).ToList();
            _linesRead[node] = all.Count;
            failures.AddRange(lines.Where(line => LoggedFailure().IsMatch(line)));
            if (exitCode is not null)
            {
                // The last words, unlike the lines of the log, begin without a date.
                failures.Add($"exit code {exitCode}: {string.Join('\n', lines.Where(line => !char.IsDigit(line[0])))}");
            }
        }

        return failures;
    }

    /// <summary>Starts the nodes that have ended.</summary>
    public async Task ReviveAsync()
    {
        eu.StartAll();
        us.StartAll();
        await Task.WhenAll(Nodes.Select(node => node.LiveAsync()));
        await ProbeLinksAsync($"{Guid.NewGuid()}");
    }

    /// <summary>Takes all that is stored through a backup, its verification by a restore, and a restart.</summary>
    public async Task BackUpAndRestartAsync()
    {
        var backup = await InsistAsync(eu, HttpMethod.Get, "/v1/snapshot");
        await File.WriteAllBytesAsync($"{folder}/backup", backup.Body);
        (await RaftctlRun.OfAsync(eu.Nodes, "backup", "verify", $"{folder}/backup")).Succeeds();
        await TestCluster.KillAsync(eu.Nodes);
        await ReviveAsync();
        foreach (var list in "tables tokens issuers subscriptions leases locks sites kv".Split(' '))
        {
            await InsistAsync(eu, HttpMethod.Get, $"/v1/{list}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await eu.DisposeAsync();
        await us.DisposeAsync();
        await receiver.DisposeAsync();
        Directory.Delete(folder, recursive: true);
    }

    /// <summary>A link keeps the order of changes, so a row that arrives shows that none before it is stuck.</summary>
    private async Task ProbeLinksAsync(string key)
    {
        await InsistAsync(eu, HttpMethod.Put, $"/v1/tables/probe/rows/{key}", "{}");
        await InsistAsync(us, HttpMethod.Get, $"/v1/tables/probe/rows/{key}");
        await InsistAsync(us, HttpMethod.Put, $"/v1/tables/probe/rows/{key}-back", "{}");
        await InsistAsync(eu, HttpMethod.Get, $"/v1/tables/probe/rows/{key}-back");
    }

    private async Task CreateNumberedTablesAsync(JsonObject request)
    {
        if (!_hasNumberedTables && Call.JsonOf(request).Contains(Extremes.NumberedTable, StringComparison.Ordinal))
        {
            _hasNumberedTables = true;
            await Parallel.ForAsync(
                0,
                Extremes.MaxItems,
                new ParallelOptions { MaxDegreeOfParallelism = 16 },
                async (number, _) =>
                    await InsistAsync(eu, HttpMethod.Put, $"/v1/tables/{Extremes.NumberedTable}{number}", "{}")
            );
        }
    }

    /// <summary>Turns each address into a path at the receiver, so that no node connects to anything else.</summary>
    private JsonNode? Confine(JsonNode? value, string name) =>
        value switch
        {
            JsonObject members => new JsonObject(
                members.Select(member => KeyValuePair.Create(member.Key, Confine(member.Value, member.Key)))
            ),
            JsonArray items => new JsonArray([.. items.Select(item => Confine(item, name))]),
            _ when name == "peer" => receiver.Url.Authority,
            _ when name == "issuer" || name.Contains("url", StringComparison.OrdinalIgnoreCase) =>
                $"http://{receiver.Url.Authority}/{Call.TextOf(value)}".TrimEnd('/'),
            _ => value?.DeepClone(),
        };

    private Task<Answer> InsistAsync(TestCluster site, HttpMethod method, string path, string? body = null)
    {
        Answer? last = null;
        return Eventually.HasAsync(
            $"{method} {path} succeeds",
            async () =>
            {
                Assert.True(AreUp, "a node has ended");
                last = await site.Nodes[0]
                    .Client.SendAsync(method, path, body, ("Authorization", $"Bearer {Admin}"), ("Raft-Wait", "30s"));
                return last.Status < 300 ? last : null;
            },
            () => $"{last}\n{eu.Logs(10)}\n{us.Logs(10)}"
        );
    }

    [GeneratedRegex(@"^\S+ (error|crit) |internal error in|(Argument\w*|OutOfRange|NullReference|Overflow)Exception")]
    private static partial Regex LoggedFailure();
}
