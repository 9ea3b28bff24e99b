using System.Net;
using System.Text;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>This product's own interface over HTTP/2, on connections that the clients share.</summary>
internal sealed class RaftHttp2 : IDialect
{
    private const string RowPath = "/v1/kv/";

    /// <inheritdoc/>
    public string Name => "HTTP/2";

    /// <inheritdoc/>
    public IConnection Open(IPEndPoint node, Work work, Rows rows, int slots) =>
        new Http2Connection(
            node,
            work switch
            {
                Work.Put => Put(node, rows),
                Work.GetLinearizable or Work.Mix => Get(node, rows),
                Work.GetLocal => Get(node, rows, ("raft-consistency", "local")),
                Work.GetSession => Get(
                    node,
                    rows,
                    ("raft-consistency", "session"),
                    ("raft-session", RaftHttp.Session(node, rows))
                ),
                Work.Transaction => Request(
                    node,
                    rows,
                    "POST",
                    new Template(rows).Add(Text("/v1/txn")),
                    RaftHttp.TransactionBody(rows),
                    IsWritten
                ),
                _ => throw new IOException($"{work.Name()} is not measured over HTTP/2"),
            },
            slots,
            work == Work.Mix ? Put(node, rows) : null
        );

    private static Http2Request Put(IPEndPoint node, Rows rows) =>
        Request(node, rows, "PUT", PathOfRow(rows), new Template(rows).AddValue(), IsWritten);

    private static Http2Request Get(IPEndPoint node, Rows rows, params (string, string)[] headers) =>
        Request(node, rows, "GET", PathOfRow(rows), new Template(rows), body => body.Length == rows.ValueSize, headers);

    /// <summary>Every rejection names an outcome.</summary>
    private static bool IsWritten(ReadOnlySpan<byte> body) =>
        body.IndexOf("\"revision\""u8) >= 0 && body.IndexOf("\"outcome\""u8) < 0;

    private static Template PathOfRow(Rows rows) =>
        new Template(rows).Add(Length(RowPath.Length + rows.KeySize)).Add(Encoding.ASCII.GetBytes(RowPath)).AddKey();

    private static Http2Request Request(
        IPEndPoint node,
        Rows rows,
        string method,
        Template path,
        Template body,
        AcceptsMessage accepts,
        params (string Name, string Value)[] headers
    )
    {
        Template Begin() => new Template(rows).Add([0x02, .. Text(method), 0x86, 0x04]).Add(path);

        // The newest field of HPACK's dynamic table is 62.
        return new(
            Begin()
                .Add([
                    0x41,
                    .. Text(node.ToString()),
                    .. headers.SelectMany(header => (byte[])[0x40, .. Text(header.Name), .. Text(header.Value)]),
                ]),
            Begin().Add([.. Enumerable.Range(0x80 | 62, headers.Length + 1).Reverse().Select(field => (byte)field)]),
            body,
            accepts
        );
    }

    private static byte[] Text(string text) => [.. Length(text.Length), .. Encoding.ASCII.GetBytes(text)];

    /// <summary>A length below 255, as HPACK writes it.</summary>
    private static byte[] Length(int length) => length < 127 ? [(byte)length] : [127, (byte)(length - 127)];
}
