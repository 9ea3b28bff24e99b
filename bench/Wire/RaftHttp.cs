using System.Collections.Concurrent;
using System.Net;
using System.Text;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>This product's HTTP/1.1 API with keep-alive, with one row or one transaction per request.</summary>
internal sealed class RaftHttp : IDialect
{
    private readonly ConcurrentDictionary<IPEndPoint, string> _sessions = [];
    private readonly HashSet<(IPEndPoint Node, string Table)> _tables = [];

    /// <inheritdoc/>
    public string Name => "HTTP/1.1";

    /// <inheritdoc/>
    public IConnection Open(IPEndPoint node, Work work, Rows rows, int slots) =>
        work switch
        {
            Work.Put => new Http1Connection(node, Put(node, rows)),
            Work.PutGathered => new BatchConnection(node, rows, slots),
            Work.GetLinearizable => new Http1Connection(node, Get(node, rows, "")),
            Work.GetLocal => new Http1Connection(node, Get(node, rows, "Raft-Consistency: local\r\n")),
            Work.GetSession => new Http1Connection(
                node,
                Get(
                    node,
                    rows,
                    $"Raft-Consistency: session\r\n"
                        + $"Raft-Session: {_sessions.GetOrAdd(node, node => Session(node, rows))}\r\n"
                )
            ),
            Work.PutTable => new Http1Connection(node, PutObject(node, rows, Define(node, "written", "{}"), "")),
            Work.PutCopied => new Http1Connection(
                node,
                PutObject(node, rows, Define(node, "copied", "{\"leaderless\":{}}"), "")
            ),
            Work.PutCopiedOne => new Http1Connection(
                node,
                PutObject(node, rows, Define(node, "copied", "{\"leaderless\":{}}"), "?w=1")
            ),
            Work.GetCopied => new Http1Connection(
                node,
                GetObject(node, rows, Define(node, "copied", "{\"leaderless\":{}}"))
            ),
            Work.Mix => new Http1Connection(node, Get(node, rows, ""), tenth: Put(node, rows)),
            _ => new Http1Connection(node, Transaction(node, rows)),
        };

    private static Http1Request Put(IPEndPoint node, Rows rows) =>
        new(
            new Template(rows)
                .Add("PUT /v1/kv/"u8)
                .AddKey()
                .Add(Encoding.ASCII.GetBytes($" HTTP/1.1\r\nHost: {node}\r\nContent-Length: {rows.ValueSize}\r\n\r\n"))
                .AddValue(),
            static (status, _) => status is 200 or 201
        );

    private static Http1Request Get(IPEndPoint node, Rows rows, string headers) =>
        new(
            new Template(rows)
                .Add("GET /v1/kv/"u8)
                .AddKey()
                .Add(Encoding.ASCII.GetBytes($" HTTP/1.1\r\nHost: {node}\r\n{headers}\r\n")),
            (status, received) => status == 200 && received == rows.ValueSize
        );

    private static Http1Request PutObject(IPEndPoint node, Rows rows, string table, string query) =>
        new(
            new Template(rows)
                .Add(Encoding.ASCII.GetBytes($"PUT /v1/tables/{table}/rows/"))
                .AddKey()
                .Add(
                    Encoding.ASCII.GetBytes(
                        $"{query} HTTP/1.1\r\nHost: {node}\r\nContent-Length: {rows.ValueSize + 8}\r\n\r\n{{\"v\":\""
                    )
                )
                .AddValue()
                .Add("\"}"u8),
            static (status, _) => status is 200 or 201
        );

    private static Http1Request GetObject(IPEndPoint node, Rows rows, string table) =>
        new(
            new Template(rows)
                .Add(Encoding.ASCII.GetBytes($"GET /v1/tables/{table}/rows/"))
                .AddKey()
                .Add(Encoding.ASCII.GetBytes($" HTTP/1.1\r\nHost: {node}\r\n\r\n")),
            (status, received) => status == 200 && received == rows.ValueSize + 8
        );

    /// <summary>
    /// Makes a table before the first request for it. Only one client does, because each definition of a leaderless
    /// table flushes the store, which would slow the first round.
    /// </summary>
    private string Define(IPEndPoint node, string table, string definition)
    {
        lock (_tables)
        {
            if (_tables.Contains((node, table)))
            {
                return table;
            }

            using var http = new HttpClient();
            using var asked = new HttpRequestMessage(HttpMethod.Put, new Uri($"http://{node}/v1/tables/{table}"))
            {
                Content = new StringContent(definition, Encoding.ASCII, "application/json"),
            };
            using var answer = http.Send(asked);
            if (!answer.IsSuccessStatusCode)
            {
                throw new IOException($"{node} makes no table {table}: {(int)answer.StatusCode}");
            }

            _tables.Add((node, table));
            return table;
        }
    }

    /// <summary>The JSON of a transaction of puts.</summary>
    public static Template TransactionBody(Rows rows)
    {
        var body = new Template(rows).Add("{\"then\":["u8);
        for (var at = 0; at < WorkNames.TransactionKeys; at++)
        {
            body.Add(at == 0 ? "{\"op\":\"put\",\"key\":\""u8 : ",{\"op\":\"put\",\"key\":\""u8)
                .AddKey()
                .Add("\",\"value\":\""u8)
                .AddValue()
                .Add("\"}"u8);
        }

        return body.Add("]}"u8);
    }

    private static Http1Request Transaction(IPEndPoint node, Rows rows)
    {
        var body = TransactionBody(rows);
        var head =
            $"POST /v1/txn HTTP/1.1\r\nHost: {node}\r\nContent-Type: application/json\r\n"
            + $"Content-Length: {body.Length}\r\n\r\n";
        return new Http1Request(
            new Template(rows).Add(Encoding.ASCII.GetBytes(head)).Add(body),
            static (status, _) => status == 200
        );
    }

    /// <summary>The session token of a client that has seen the current rows.</summary>
    public static string Session(IPEndPoint node, Rows rows)
    {
        using var http = new HttpClient();
        using var asked = new HttpRequestMessage(
            HttpMethod.Get,
            new Uri($"http://{node}/v1/kv/{Encoding.ASCII.GetString(rows.Key(0))}")
        );
        using var answer = http.Send(asked);
        return answer.Headers.TryGetValues("Raft-Session", out var tokens)
            ? tokens.Single()
            : throw new IOException($"{node} gives no Raft-Session: {(int)answer.StatusCode}");
    }
}
