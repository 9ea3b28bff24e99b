using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Tests.Node.Http.Listening;

/// <summary>
/// An address in the place of the server's name becomes the name, and all else arrives as it was sent.
/// </summary>
public sealed class AuthorityReaderTests
{
    private static readonly byte[] _preface = Encoding.ASCII.GetBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    private static readonly byte[] _settings = Frame(type: 4, flags: 0, []);
    private static readonly byte[] _data = Frame(type: 0, flags: 1, "some data"u8.ToArray());

    /// <summary>":method POST", ":scheme http" and a path, as every call has them before the name.</summary>
    private static readonly byte[] _before = [0x83, 0x86, 0x44, 2, (byte)'/', (byte)'a'];

    // In clear, and in Huffman's code: http://127.0.0.1:23901, and www.example.com as RFC 7541 has it (C.4.1).
    [Theory]
    [InlineData("41 0b 687474703a2f2f613a3931", "41 04 613a3931")]
    [InlineData("41 0c 687474703a2f2f613a39312f", "41 04 613a3931")]
    [InlineData("41 04 613a3931", "41 04 613a3931")]
    [InlineData("41 8c f1e3c2e5f23a6ba0ab90f4ff", "41 8c f1e3c2e5f23a6ba0ab90f4ff")]
    [InlineData("41 90 9d29aee30c044eae05c0b86e0997c01f", "41 0f 3132372e302e302e313a3233393031")]
    public async Task A_stream_arrives_in_whatever_pieces_it_comes(string sent, string expected)
    {
        byte[] Stream(string authority) =>
            [
                .. _preface,
                .. _settings,
                .. Frame(type: 1, flags: 4, [.. _before, .. Bytes(authority), 0xbe]),
                .. _data,
                .. Frame(type: 1, flags: 4, [.. _before, .. Bytes(authority)]),
                .. _data,
            ];
        foreach (var size in new[] { 1, 7, 10_000 })
        {
            Assert.Equal(
                Convert.ToHexString(Stream(expected)),
                Convert.ToHexString(await PassAsync(Stream(sent), size))
            );
        }
    }

    [Fact]
    public async Task Input_other_than_HTTP_2_is_left_alone()
    {
        var request = Encoding.ASCII.GetBytes("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n\r\n");
        Assert.Equal(request, await PassAsync(request, 3));
    }

    [Fact]
    public async Task The_header_of_a_frame_that_is_too_long_is_passed_on_at_once()
    {
        var pipe = new Pipe();
        byte[] sent = [.. _preface, .. _settings, 0, 0x40, 1, 0, 0, 0, 0, 0, 1];
        await pipe.Writer.WriteAsync(sent, TestContext.Current.CancellationToken);

        Assert.True(new AuthorityReader(pipe.Reader).TryRead(out var read));
        Assert.Equal(sent, read.Buffer.ToArray());
    }

    [Fact]
    public async Task Reads_that_drain_the_buffer_report_that_the_client_has_closed()
    {
        var pipe = new Pipe();
        byte[] sent = [.. _preface, .. _settings, .. _data[..4]];
        await pipe.Writer.WriteAsync(sent, TestContext.Current.CancellationToken);
        await pipe.Writer.CompleteAsync();
        var reader = new AuthorityReader(pipe.Reader);

        for (var consumed = 0; consumed < sent.Length; consumed++)
        {
            var read = await reader.ReadAsync(TestContext.Current.CancellationToken);
            Assert.True(read.IsCompleted);
            Assert.Equal(sent[consumed..], read.Buffer.ToArray());
            reader.AdvanceTo(read.Buffer.GetPosition(1));
        }
    }

    [Fact]
    public void An_address_is_read_from_its_code()
    {
        Assert.Equal(
            "http://127.0.0.1:23901",
            AuthorityField.Find(Bytes("8386 41 90 9d29aee30c044eae05c0b86e0997c01f"))?.Value
        );
        Assert.Equal("www.example.com", AuthorityField.Find(Bytes("828684 41 8c f1e3c2e5f23a6ba0ab90f4ff"))?.Value);
        Assert.Null(AuthorityField.Find(Bytes("828684 41 8c f1e3")));
        Assert.Null(AuthorityField.Find(Bytes("828684")));
        Assert.Equal(
            "http://[::1]:8001",
            AuthorityField.Find(Bytes("8386 41 8f 9d29aee30c7feee5c0fff2e3c0007f"))?.Value
        );
    }

    private static async Task<byte[]> PassAsync(byte[] sent, int size)
    {
        var pipe = new Pipe();
        var reader = new AuthorityReader(pipe.Reader);
        var arrived = new ArrayBufferWriter<byte>();
        foreach (var piece in sent.Chunk(size))
        {
            await pipe.Writer.WriteAsync(piece);
            if (reader.TryRead(out var read))
            {
                Copy(read);
            }
        }

        await pipe.Writer.CompleteAsync();
        ReadResult last;
        do
        {
            last = await reader.ReadAsync();
            Copy(last);
        } while (!last.IsCompleted);
        return arrived.WrittenSpan.ToArray();

        void Copy(ReadResult read)
        {
            foreach (var part in read.Buffer)
            {
                arrived.Write(part.Span);
            }

            reader.AdvanceTo(read.Buffer.End);
        }
    }

    private static byte[] Frame(byte type, byte flags, byte[] payload) =>
        [0, 0, (byte)payload.Length, type, flags, 0, 0, 0, 1, .. payload];

    private static byte[] Bytes(string hex) => Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal));
}
