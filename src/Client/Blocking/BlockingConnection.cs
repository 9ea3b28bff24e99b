using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;

namespace RaftCluster.Client;

/// <summary>
/// A minimal HTTP/1.1 client connection over a <see cref="BlockingSocket"/>. It sends one request at a time and buffers
/// the complete response.
/// </summary>
/// <param name="socket">The connection.</param>
/// <param name="stream">The socket itself, or a TLS stream over it.</param>
internal sealed class BlockingConnection(BlockingSocket socket, Stream stream) : IDisposable
{
    private const int MaxHeaderBytes = 64 << 10;

    private readonly long _openedAt = Stopwatch.GetTimestamp();
    private readonly BufferedStream _input = new(stream, 16 << 10);
    private bool _mustClose;

    /// <summary>
    /// Whether another request may follow. The lifetime is limited so that a node's new address is found. A stale
    /// socket is one that the server has closed while it was idle.
    /// </summary>
    internal bool IsReusable =>
        !_mustClose && Stopwatch.GetElapsedTime(_openedAt) < Transport.ConnectionLifetime && !socket.IsStale;

    /// <summary>Sends a request and reads its response. The timer limits the socket's waits meanwhile.</summary>
    /// <exception cref="IOException">The connection broke, or the server does not speak HTTP.</exception>
    internal HttpResponseMessage Exchange(HttpRequestMessage request, AttemptTimer timer)
    {
        socket.Timer = timer;
        stream.Write(HeadOf(request));
        // With "Expect: 100-continue", wait for the node's approval before sending the body.
        if (request.Headers.ExpectContinue == true && ReadUntilContinue() is { } rejection)
        {
            // The node may still expect the body, so the connection can't be reused.
            _mustClose = true;
            return rejection;
        }

        request.Content?.CopyTo(stream, context: null, timer.Token);
        HttpResponseMessage? response;
        do
        {
            response = ReadUntilContinue();
        } while (response is null);

        socket.Timer = null;
        return response;
    }

    /// <inheritdoc/>
    public void Dispose() => _input.Dispose();

    private static byte[] HeadOf(HttpRequestMessage request)
    {
        var address = request.RequestUri!;
        // Only Host has the brackets of an IPv6 address, and only IdnHost encodes a name in ASCII.
        var host = address.HostNameType is UriHostNameType.IPv6 ? address.Host : address.IdnHost;
        var port = address.IsDefaultPort ? "" : $":{address.Port}";
        var head = new StringBuilder($"{request.Method.Method} {address.PathAndQuery} HTTP/1.1\r\n")
            .Append("Host: ")
            .Append(host)
            .Append(port)
            .Append("\r\n");
        Append(request.Headers.NonValidated);

        // Reading ContentLength computes that header, so that it is among those that are written.
        if (request.Content is { Headers.ContentLength: not null } content)
        {
            Append(content.Headers.NonValidated);
        }

        return Encoding.Latin1.GetBytes(head.Append("\r\n").ToString());

        void Append(System.Net.Http.Headers.HttpHeadersNonValidated headers)
        {
            foreach (var (name, values) in headers)
            {
                _ = head.Append(name).Append(": ").Append(values.ToString()).Append("\r\n");
            }
        }
    }

    /// <summary>
    /// Returns the final response, or null at "100 Continue". It skips other interim (1xx) responses, which a proxy may
    /// send at any time.
    /// </summary>
    private HttpResponseMessage? ReadUntilContinue()
    {
        while (true)
        {
            var response = ReadResponse();
            if (response.StatusCode >= HttpStatusCode.OK)
            {
                return response;
            }

            using (response)
            {
                if (response.StatusCode is HttpStatusCode.Continue)
                {
                    return null;
                }
            }
        }
    }

    private HttpResponseMessage ReadResponse()
    {
        // The status line, such as "HTTP/1.1 404 Not Found".
        var status = ReadLine().Split(' ', 3);
        if (status is not ["HTTP/1.1" or "HTTP/1.0", { Length: 3 } digits, ..])
        {
            throw new IOException("The response is not valid HTTP.");
        }

        var code = (HttpStatusCode)Number(digits, NumberStyles.None);
        var headers = ReadHeaders();

        // An HTTP/1.0 server closes the connection after each response.
        _mustClose |= status[0] == "HTTP/1.0" || Has(headers, "Connection", "close");
        var hasBody = code is >= HttpStatusCode.OK and not (HttpStatusCode.NoContent or HttpStatusCode.NotModified);
        var body = hasBody ? ReadBody(headers) : [];
        var response = new HttpResponseMessage(code) { Content = new ByteArrayContent(body) };
        foreach (var (name, value) in headers)
        {
            response.PutReceived(name, value);
        }

        return response;
    }

    private List<(string Name, string Value)> ReadHeaders()
    {
        var headers = new List<(string, string)>();
        var length = 0;
        while (ReadLine() is { Length: > 0 } line)
        {
            length += line.Length;
            if (line.Split(':', 2) is not [var name, var value] || length > MaxHeaderBytes)
            {
                throw new IOException("The response's headers are malformed.");
            }

            headers.Add((name, value.Trim()));
        }

        return headers;
    }

    /// <summary>Reads a body in any of the three ways in which HTTP marks its end.</summary>
    private byte[] ReadBody(List<(string Name, string Value)> headers)
    {
        using var body = new MemoryStream();
        if (Has(headers, "Transfer-Encoding", "chunked"))
        {
            // A chunk is a line with its hexadecimal length (and perhaps ";extensions"), its bytes, and a line end. A
            // chunk of length 0 is the last. The trailing headers after it are discarded.
            while (Number(ReadLine().Split(';')[0].Trim(), NumberStyles.AllowHexSpecifier) is > 0 and var length)
            {
                Copy(length, body);
                _ = ReadLine();
            }

            _ = ReadHeaders();
        }
        else if (ValueOf(headers, "Content-Length") is { } contentLength)
        {
            Copy(Number(contentLength, NumberStyles.None), body);
        }
        else
        {
            // Without a length, the body ends when the server closes the connection.
            _mustClose = true;
            _input.CopyTo(body);
        }

        return body.ToArray();
    }

    private void Copy(int length, MemoryStream to)
    {
        Span<byte> part = stackalloc byte[4 << 10];
        for (var left = length; left > 0; left -= part.Length)
        {
            part = part[..Math.Min(left, part.Length)];
            _input.ReadExactly(part);
            to.Write(part);
        }
    }

    /// <summary>
    /// Reads a line, without its line end. It throws if the stream ends first, or the line is too long.
    /// </summary>
    private string ReadLine()
    {
        var line = new StringBuilder();
        while (_input.ReadByte() is var next and not '\n')
        {
            if (next < 0 || line.Length > MaxHeaderBytes)
            {
                throw new IOException(
                    next < 0
                        ? "The response ended prematurely."
                        : $"A line of the response exceeds {MaxHeaderBytes >> 10} KiB."
                );
            }

            _ = line.Append((char)next);
        }

        return line.ToString().TrimEnd('\r');
    }

    private static int Number(string text, NumberStyles style) =>
        int.TryParse(text, style, CultureInfo.InvariantCulture, out var number) && number >= 0
            ? number
            : throw new IOException("The response has a malformed number.");

    private static string? ValueOf(List<(string Name, string Value)> headers, string name) =>
        headers.Find(header => header.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).Value;

    private static bool Has(List<(string Name, string Value)> headers, string name, string word) =>
        ValueOf(headers, name)?.Contains(word, StringComparison.OrdinalIgnoreCase) == true;
}
