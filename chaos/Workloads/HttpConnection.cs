using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace RaftCluster.Chaos.Workloads;

/// <summary>
/// A minimal HTTP/1.1 client that sends one request at a time. It has no retries, redirects or caches, and knows
/// whether anything was sent. A client library's conveniences could hide the very bugs that the harness looks for.
/// </summary>
/// <param name="url">Where to.</param>
/// <param name="timeLimit">How long a response may take; null for <see cref="Hang"/>.</param>
internal sealed class HttpConnection(Uri url, TimeSpan? timeLimit = null) : IDisposable
{
    /// <summary>Far above any requested timeout, so a request that takes this long has hung.</summary>
    public static readonly TimeSpan Hang = TimeSpan.FromSeconds(30);

    /// <summary>The bearer token for all requests of a run whose nodes require one.</summary>
    public static readonly AsyncLocal<string?> Token = new();

    /// <summary>The CA of a run whose nodes use TLS.</summary>
    public static readonly AsyncLocal<X509Certificate2?> Authority = new();

    private readonly TimeSpan _timeLimit = timeLimit ?? Hang;

    private const int MostHeaderBytes = 64 << 10;

    private readonly byte[] _buffer = new byte[MostHeaderBytes];
    private Stream? _stream;
    private int _from;
    private int _to;

    /// <summary>
    /// Sends a request and reads the response. After any exception the next request has a new connection.
    /// </summary>
    /// <param name="method">The method.</param>
    /// <param name="target">The target, encoded.</param>
    /// <param name="body">The body, as text; null for none.</param>
    /// <param name="headers">Further headers.</param>
    /// <exception cref="NotSentException">No connection could be established.</exception>
    /// <exception cref="IOException">The connection broke, or the response is malformed. The request's outcome is
    /// unknown.</exception>
    /// <exception cref="TimeoutException">No response arrived. The request's outcome is unknown.</exception>
    public async Task<HttpAnswer> SendAsync(
        string method,
        string target,
        string? body,
        params (string Name, string Value)[] headers
    )
    {
        using var expiry = new CancellationTokenSource(_timeLimit);
        try
        {
            await ConnectAsync(expiry.Token);
            await _stream!.WriteAsync(Request(method, target, body, headers), expiry.Token);
            var answer = await ReadAsync(expiry.Token);
            if (answer.Headers.GetValueOrDefault("Connection") == "close")
            {
                Drop();
            }

            return answer;
        }
        catch (OperationCanceledException)
        {
            Drop();
            throw new TimeoutException($"no answer within {_timeLimit.TotalSeconds} s");
        }
        catch (SocketException broken)
        {
            Drop();
            throw new IOException(broken.Message, broken);
        }
        catch (Exception failed) when (failed is IOException or FormatException or NotSentException)
        {
            Drop();
            throw failed is FormatException ? new IOException($"no HTTP answer: {failed.Message}", failed) : failed;
        }
    }

    /// <summary>A policy that trusts only <see cref="Authority"/>; null if the run has none.</summary>
    public static X509ChainPolicy? Trust() =>
        Authority.Value is { } authority
            ? new()
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { authority },
                RevocationMode = X509RevocationMode.NoCheck,
            }
            : null;

    /// <inheritdoc/>
    public void Dispose() => Drop();

    private byte[] Request(string method, string target, string? body, (string Name, string Value)[] headers)
    {
        var content = Encoding.UTF8.GetBytes(body ?? "");
        var head = new StringBuilder($"{method} {target} HTTP/1.1\r\nHost: {url.Authority}\r\n");
        if (Token.Value is { } token)
        {
            headers = [.. headers, ("Authorization", $"Bearer {token}")];
        }

        foreach (var (name, value) in headers)
        {
            head.Append(name).Append(": ").Append(value).Append("\r\n");
        }

        if (body is not null)
        {
            if (!Array.Exists(headers, header => header.Name == "Content-Type"))
            {
                head.Append("Content-Type: text/plain; charset=utf-8\r\n");
            }

            head.Append(CultureInfo.InvariantCulture, $"Content-Length: {content.Length}\r\n");
        }

        return [.. Encoding.ASCII.GetBytes(head.Append("\r\n").ToString()), .. content];
    }

    private async Task ConnectAsync(CancellationToken cancellation)
    {
        if (_stream is not null)
        {
            return;
        }

        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Parse(url.Host), url.Port, cancellation);
        }
        catch (SocketException unreached)
        {
            socket.Dispose();
            throw new NotSentException(unreached);
        }

        (_stream, _from, _to) = (new NetworkStream(socket, ownsSocket: true), 0, 0);
        if (url.Scheme == Uri.UriSchemeHttps)
        {
            var secured = new SslStream(_stream);
            _stream = secured;
            try
            {
                await secured.AuthenticateAsClientAsync(
                    new() { TargetHost = url.Host, CertificateChainPolicy = Trust() },
                    cancellation
                );
            }
            catch (Exception failed) when (failed is IOException or AuthenticationException)
            {
                throw new NotSentException(failed);
            }
        }
    }

    private async Task<HttpAnswer> ReadAsync(CancellationToken cancellation)
    {
        var status = await LineAsync(cancellation);
        if (!status.StartsWith("HTTP/1.1 ", StringComparison.Ordinal))
        {
            throw new FormatException(status);
        }

        var headers = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        while (await LineAsync(cancellation) is { Length: > 0 } line)
        {
            var colon = line.IndexOf(':', StringComparison.Ordinal);
            headers[line[..colon]] = line[(colon + 1)..].Trim();
        }

        var number = int.Parse(status.AsSpan(9, 3), CultureInfo.InvariantCulture);
        return new HttpAnswer(number, headers, await BodyAsync(headers, cancellation));
    }

    private async Task<byte[]> BodyAsync(Dictionary<string, string> headers, CancellationToken cancellation)
    {
        if (headers.TryGetValue("Content-Length", out var length))
        {
            return await ExactlyAsync(int.Parse(length, CultureInfo.InvariantCulture), cancellation);
        }

        if (headers.GetValueOrDefault("Transfer-Encoding") != "chunked")
        {
            return [];
        }

        using var body = new MemoryStream();
        while (
            int.Parse(await LineAsync(cancellation), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
                is var size
                    and > 0
        )
        {
            body.Write(await ExactlyAsync(size, cancellation));
            await LineAsync(cancellation);
        }

        await LineAsync(cancellation);
        return body.ToArray();
    }

    private async Task<string> LineAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var end = _buffer.AsSpan(_from, _to - _from).IndexOf("\r\n"u8);
            if (end >= 0)
            {
                var line = Encoding.ASCII.GetString(_buffer, _from, end);
                _from += end + 2;
                return line;
            }

            await FillAsync(cancellation);
        }
    }

    private async Task<byte[]> ExactlyAsync(int count, CancellationToken cancellation)
    {
        var bytes = new byte[count];
        for (var at = 0; at < count; )
        {
            if (_from == _to)
            {
                await FillAsync(cancellation);
            }

            var part = Math.Min(count - at, _to - _from);
            _buffer.AsSpan(_from, part).CopyTo(bytes.AsSpan(at));
            (at, _from) = (at + part, _from + part);
        }

        return bytes;
    }

    private async Task FillAsync(CancellationToken cancellation)
    {
        _buffer.AsSpan(_from, _to - _from).CopyTo(_buffer);
        (_from, _to) = (0, _to - _from);
        if (_to == _buffer.Length)
        {
            throw new FormatException("a line is too long");
        }

        var read = await _stream!.ReadAsync(_buffer.AsMemory(_to), cancellation);
        if (read == 0)
        {
            throw new IOException("the connection was closed");
        }

        _to += read;
    }

    private void Drop()
    {
        _stream?.Dispose();
        _stream = null;
    }
}
