using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Workloads;

/// <summary>The state that all clients share: the nodes and the journal.</summary>
internal sealed class ClientWorld(IReadOnlyList<NodeProcess> nodes, Journal journal)
{
    private int _processes;

    /// <summary>The nodes that they use.</summary>
    public IReadOnlyList<NodeProcess> Nodes => nodes;

    /// <summary>The read replicas, which have clients of their own.</summary>
    public IReadOnlyList<NodeProcess> Replicas { get; init; } = [];

    /// <summary>Where they record what they did.</summary>
    public Journal Journal => journal;

    /// <summary>Whether the tables without a leader keep three replicas among the nodes.</summary>
    public bool IsPlaced { get; init; }

    /// <summary>The names of the run's leaderless tables.</summary>
    public IReadOnlyList<string> LeaderlessTables { get; init; } = Workload.Leaderless;

    /// <summary>For how long rare sweeps can leave a tombstone on only some replicas.</summary>
    public TimeSpan PurgeTime { get; init; }

    /// <summary>Whether some of them use a table with indexes.</summary>
    public bool UsesIndexes { get; init; }

    /// <summary>The multiplier for their pause between two operations.</summary>
    public int Rest { get; init; } = 1;

    /// <summary>Allocates a new logical process number.</summary>
    public int NewProcess() => Interlocked.Increment(ref _processes);
}

/// <summary>
/// The base class of workload clients. A client sends one request at a time, each to another node, and records the
/// outcome.
/// </summary>
internal abstract class Client : IDisposable
{
    /// <summary>The timeout that requests give the nodes.</summary>
    protected const string Wait = "2s";

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan _afterFailure = TimeSpan.FromMilliseconds(60);

    private readonly ClientWorld _world;
    private readonly NodeProcess[] _nodes;
    private readonly HttpConnection[] _connections;

    /// <param name="world">What all clients share.</param>
    /// <param name="chance">The source of its random choices.</param>
    /// <param name="workload">The workload it belongs to.</param>
    protected Client(ClientWorld world, Random chance, string workload)
    {
        (_world, Chance, WorkloadName) = (world, chance, workload);
        _nodes = [.. world.Nodes, .. world.Replicas];
        _connections = [.. _nodes.Select(node => new HttpConnection(node.Http, _timeLimit))];
        Process = world.NewProcess();
    }

    /// <summary>Whether it uses the read replicas in place of the voters.</summary>
    public bool UsesReplicas { get; init; }

    /// <summary>The source of its random choices.</summary>
    protected Random Chance { get; }

    /// <summary>The workload it belongs to.</summary>
    protected string WorkloadName { get; }

    /// <summary>Its current logical process number.</summary>
    protected int Process { get; private set; }

    /// <summary>Its session, when it has one.</summary>
    protected int? Session { get; init; }

    /// <summary>The number of the one node that it uses; null for any.</summary>
    protected int? Only { get; init; }

    /// <summary>The maximum pause between two operations, in milliseconds.</summary>
    protected virtual int MostRest => 40;

    /// <summary>The timeout for the nodes, unless the target specifies one itself.</summary>
    private static (string, string)[] WaitOf(string target) =>
        target.Contains("wait=", StringComparison.Ordinal) ? [] : [("Raft-Wait", Wait)];

    /// <summary>The microseconds since the run began.</summary>
    protected long Now => _world.Journal.Now;

    /// <summary>Runs until it is cancelled, and finishes its current operation.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await StepAsync(stop);
            await Until.PassedAsync(TimeSpan.FromMilliseconds(Chance.Next(MostRest * _world.Rest)), stop);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Array.ForEach(_connections, connection => connection.Dispose());

    /// <summary>Performs the next operation.</summary>
    protected abstract Task StepAsync(CancellationToken stop);

    /// <summary>Generates a unique value.</summary>
    protected string NewValue() => string.Create(CultureInfo.InvariantCulture, $"{Process}.{Now}");

    /// <summary>Creates the record of an operation that is about to be sent.</summary>
    protected Operation Ask(OperationKind kind, string key) =>
        new()
        {
            Workload = WorkloadName,
            Process = Process,
            Session = Session,
            Node = "",
            Kind = kind,
            Key = key,
            Begin = 0,
            End = 0,
            Outcome = Outcome.Unknown,
        };

    /// <summary>Sends the operation to any node, and records its outcome.</summary>
    /// <param name="asked">The operation.</param>
    /// <param name="method">The method.</param>
    /// <param name="target">The target.</param>
    /// <param name="body">The body; null for none.</param>
    /// <param name="read">Parses a response. It returns null if the response is a problem that reports the operation as
    /// not done.</param>
    /// <param name="headers">Further headers.</param>
    /// <returns>What was recorded, and the response; null when there was none.</returns>
    protected async Task<(Operation Done, HttpAnswer? Answer)> DoAsync(
        Operation asked,
        string method,
        string target,
        string? body,
        Func<HttpAnswer, Operation, Operation?> read,
        params IEnumerable<(string Name, string Value)> headers
    )
    {
        var voters = _world.Nodes.Count;
        var at = Only ?? (UsesReplicas ? Chance.Next(voters, _nodes.Length) : Chance.Next(voters));
        asked = asked with { Process = Process, Node = _nodes[at].Id, Begin = Now };
        var (answer, done) = await SendAsync(
            _connections[at],
            asked,
            method,
            target,
            body,
            read,
            [.. WaitOf(target), .. headers]
        );
        _world.Journal.Add(done);
        if (done.IsOpen)
        {
            Process = _world.NewProcess();
        }

        if (done.Outcome is not Outcome.Ok)
        {
            await Task.Delay(_afterFailure, CancellationToken.None);
        }

        return (done, answer);
    }

    /// <summary>The revision that a response shows or made.</summary>
    public static long RevisionOf(HttpAnswer answer) => Number(answer.Headers["Raft-Revision"]);

    /// <summary>The row's revision, by its entity tag; null for no row.</summary>
    public static long? RowRevisionOf(HttpAnswer answer) =>
        answer.Status == 200 && answer.Headers.TryGetValue("ETag", out var tag) ? Number(tag.Trim('"')) : null;

    /// <summary>A member of a response's object.</summary>
    protected static long NumberOf(HttpAnswer answer, string member)
    {
        using var json = JsonDocument.Parse(answer.Body);
        return json.RootElement.GetProperty(member).GetInt64();
    }

    /// <summary>Reads one row.</summary>
    protected async Task<(Operation Done, HttpAnswer? Answer)> ReadAsync(
        string key,
        Consistency consistency,
        params IEnumerable<(string Name, string Value)> headers
    ) => await ReadAtAsync($"/v1/kv/{key}", key, consistency, headers);

    /// <summary>Reads one row, wherever it is.</summary>
    protected async Task<(Operation Done, HttpAnswer? Answer)> ReadAtAsync(
        string target,
        string key,
        Consistency consistency,
        params IEnumerable<(string Name, string Value)> headers
    ) =>
        await DoAsync(
            Ask(OperationKind.Read, key) with
            {
                Consistency = consistency,
            },
            "GET",
            target,
            body: null,
            (answer, asked) =>
                answer.Status is 200 or 404
                    ? asked with
                    {
                        Outcome = Outcome.Ok,
                        Result = answer.Status == 200 ? answer.Text : null,
                        Revision = RevisionOf(answer),
                        RowRevision = RowRevisionOf(answer),
                    }
                    : null,
            [("Raft-Consistency", NameOf(consistency)), .. headers]
        );

    /// <summary>Puts one row, or deletes it when there is no value.</summary>
    protected Task<(Operation Done, HttpAnswer? Answer)> WriteAsync(
        Operation asked,
        params IEnumerable<(string Name, string Value)> headers
    ) => WriteAtAsync($"/v1/kv/{asked.Key}", asked, headers);

    /// <summary>Puts or deletes one row, wherever it is.</summary>
    protected async Task<(Operation Done, HttpAnswer? Answer)> WriteAtAsync(
        string target,
        Operation asked,
        params IEnumerable<(string Name, string Value)> headers
    ) =>
        await DoAsync(
            asked,
            asked.Value is null ? "DELETE" : "PUT",
            target,
            asked.Value,
            (answer, question) =>
                answer.Status switch
                {
                    200 or 201 => question with { Outcome = Outcome.Ok, Revision = NumberOf(answer, "revision") },
                    404 when question.Value is null => question with { Outcome = Outcome.Ok },
                    412 when question.Kind == OperationKind.CompareAndSet => question with
                    {
                        Outcome = Outcome.Failed,
                        Revision = RevisionOf(answer),
                        Error = "412",
                    },
                    _ => null,
                },
            headers
        );

    /// <summary>Does it as one item of a batch, among puts that nobody reads.</summary>
    /// <param name="asked">The operation.</param>
    /// <param name="item">The item.</param>
    /// <param name="read">Parses the item's response if it reports success.</param>
    protected async Task<Operation> DoInBatchAsync(
        Operation asked,
        string item,
        Func<JsonElement, Operation, Operation> read
    )
    {
        var filler = $$"""{"op":"put","key":"beside/{{WorkloadName}}","value":"{{Now}}"}""";
        var (before, after) = (Chance.Next(3), Chance.Next(3));
        var items = string.Join(',', [.. Enumerable.Repeat(filler, before), item, .. Enumerable.Repeat(filler, after)]);
        var (done, _) = await DoAsync(
            asked,
            "POST",
            "/v1/batch",
            $$"""{"items":[{{items}}]}""",
            (answer, question) =>
            {
                if (answer.Status != 200)
                {
                    return null;
                }

                using var json = JsonDocument.Parse(answer.Body);
                var own = json.RootElement.GetProperty("items")[before];
                return own.TryGetProperty("problem", out var problem)
                    ? question with
                    {
                        Outcome = OutcomeOf(problem.GetProperty("outcome").GetString()),
                        Error = own.GetRawText(),
                    }
                    : read(own, question) with
                    {
                        Outcome = Outcome.Ok,
                        Revision = own.GetProperty("revision").GetInt64(),
                    };
            },
            ("Content-Type", "application/json")
        );
        return done;
    }

    /// <summary>Reads all rows of a prefix.</summary>
    protected Task<Operation> ListAsync(
        string prefix,
        Consistency consistency,
        params IEnumerable<(string Name, string Value)> headers
    ) =>
        ListAtAsync(
            $"/v1/kv?prefix={prefix}&limit=1000",
            Ask(OperationKind.List, prefix) with
            {
                Consistency = consistency,
            },
            headers
        );

    /// <summary>Reads the rows of a list, wherever they are.</summary>
    protected async Task<Operation> ListAtAsync(
        string target,
        Operation list,
        params IEnumerable<(string Name, string Value)> headers
    )
    {
        var (done, _) = await DoAsync(
            list,
            "GET",
            target,
            body: null,
            (answer, asked) =>
                answer.Status == 200
                    ? asked with
                    {
                        Outcome = Outcome.Ok,
                        Revision = NumberOf(answer, "revision"),
                        Rows = RowsOf(answer),
                    }
                    : null,
            [("Raft-Consistency", NameOf(list.Consistency!.Value)), .. headers]
        );
        return done;
    }

    /// <summary>The rows of a list.</summary>
    public static IReadOnlyList<ListedRow> RowsOf(HttpAnswer answer)
    {
        using var json = JsonDocument.Parse(answer.Body);
        return
        [
            .. json
                .RootElement.GetProperty("items")
                .EnumerateArray()
                .Select(item => new ListedRow(
                    item.GetProperty("key").GetString()!,
                    Text(item.GetProperty("value")),
                    item.GetProperty("revision").GetInt64()
                )),
        ];
    }

    /// <summary>A value that is text, or the JSON of a table's row as it came.</summary>
    private static string Text(JsonElement value) =>
        value.ValueKind == JsonValueKind.String ? value.GetString()! : value.GetRawText();

    private async Task<(HttpAnswer? Answer, Operation Done)> SendAsync(
        HttpConnection connection,
        Operation asked,
        string method,
        string target,
        string? body,
        Func<HttpAnswer, Operation, Operation?> read,
        (string, string)[] headers
    )
    {
        // Without a response, a read gives no information, and a write may have been applied.
        var lost = asked.Consistency is null ? Outcome.Unknown : Outcome.Failed;
        try
        {
            var answer = await connection.SendAsync(method, target, body, headers);
            return (answer, Interpret(answer, asked, read) with { End = Now });
        }
        catch (NotSentException unreached)
        {
            return (null, asked with { End = Now, Outcome = Outcome.Failed, Error = unreached.Message });
        }
        catch (Exception broken) when (broken is IOException or TimeoutException)
        {
            return (null, asked with { End = Now, Outcome = lost, Error = broken.Message });
        }
    }

    private static Operation Interpret(HttpAnswer answer, Operation asked, Func<HttpAnswer, Operation, Operation?> read)
    {
        try
        {
            return read(answer, asked) ?? Refused(answer, asked);
        }
        catch (Exception malformed)
            when (asked.Consistency is null
                && malformed
                    is KeyNotFoundException
                        or IndexOutOfRangeException
                        or InvalidOperationException
                        or JsonException
            )
        {
            // A node that mixes up requests responds with the result of another kind of write.
            return asked with { Outcome = Outcome.Dishonest, Error = $"{answer.Status} {answer.Text}" };
        }
    }

    private static Operation Refused(HttpAnswer answer, Operation asked) =>
        asked with
        {
            Outcome = asked.Consistency is not null ? Outcome.Failed : OutcomeOf(answer.Outcome),
            Error = $"{answer.Status} {answer.Text}",
        };

    /// <summary>The outcome of a rejected write, according to its problem response.</summary>
    private static Outcome OutcomeOf(string? said) =>
        said switch
        {
            "not-applied" => Outcome.Failed,
            "unknown" => Outcome.Unknown,
            _ => Outcome.Dishonest,
        };

    /// <summary>A consistency level as it is written in the header.</summary>
    protected static string NameOf(Consistency consistency) =>
        consistency switch
        {
            Consistency.Linearizable => "linearizable",
            Consistency.Session => "session",
            Consistency.Bounded => "bounded",
            _ => "local",
        };

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
