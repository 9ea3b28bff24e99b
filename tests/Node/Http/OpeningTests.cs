using System.Buffers;
using System.IO.Pipelines;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Tests.Node.Http;

/// <summary>What a connection speaks is told however the bytes come, and none is lost.</summary>
public sealed class OpeningTests
{
    /// <summary>what comes, what is spoken (null: the connection ended too early to tell)</summary>
    public static TheoryData<string, string?> Begins =>
        new()
        {
            { "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "Http2" },
            { "GET / HTTP/1.1\r\n", "Other" },
            { "PUT / HTTP/1.1\r\n", "Other" },
            { "PRI * HTTP/1.1\r\n", "Other" },
            { "PRI * HTTP/2.1\r\n", "Other" },
            { "x", "Other" },
            { "PRI * HTTP/2", "Other" },
            { "", null },
            { "\u0016\u0003\u0001\u0002", "Tls" },
            { "\u0016\0\0\0", "Other" },
            { "\u0016", "Other" },
        };

    [Theory]
    [MemberData(nameof(Begins))]
    public async Task Protocols_are_told_apart_byte_by_byte_and_at_once(string begin, string? speech)
    {
        foreach (var step in new[] { 1, 5, 100 })
        {
            var pipe = new Pipe();
            var told = ProtocolDetector.ReadAsync(pipe.Reader, TestContext.Current.CancellationToken).AsTask();
            for (var at = 0; at < begin.Length; at += step)
            {
                var bytes = System.Text.Encoding.ASCII.GetBytes(begin[at..Math.Min(begin.Length, at + step)]);
                await pipe.Writer.WriteAsync(bytes, TestContext.Current.CancellationToken);
            }

            await pipe.Writer.CompleteAsync();

            Assert.Equal(speech, (await told)?.ToString());
            var left = await pipe.Reader.ReadAtLeastAsync(begin.Length, TestContext.Current.CancellationToken);
            Assert.Equal(begin, System.Text.Encoding.ASCII.GetString(left.Buffer.ToArray()));
        }
    }
}
