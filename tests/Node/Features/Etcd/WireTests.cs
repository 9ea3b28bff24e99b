using System.IO.Pipelines;
using System.Text;
using CsCheck;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>
/// Messages come out as they went in, however they are cut; whatever else comes is refused, and nothing else happens.
/// </summary>
public sealed class WireTests
{
    private static readonly Gen<ByteString> _bytes = Gen.Byte.Array[0, 40].Select(bytes => ByteString.CopyFrom(bytes));

    private static readonly Gen<PutRequest> _puts = Gen.Select(_bytes, _bytes, Gen.Long, Gen.Bool)
        .Select(
            (key, value, lease, before) =>
                new PutRequest
                {
                    Key = key,
                    Value = value,
                    Lease = lease,
                    PrevKv = before,
                }
        );

    // One for each sample: only a server ends a request, so here nothing releases the memory of a truncated message.
    private static BodyReceiver NewRoom() => new(new MemoryBudget("bodies", 8 << 20), TimeSpan.FromMinutes(1));

    [Fact]
    public void Messages_come_out_however_they_are_cut() =>
        Gen.Select(_puts.Array[0, 5], Gen.Int[1, 50])
            .Seeded()
            .Sample(
                (sent, length) =>
                {
                    byte[] stream = [.. sent.SelectMany(put => GrpcFrames.Frame(put.ToByteArray()))];
                    var (read, fault) = Read(stream.Chunk(length));
                    Assert.Null(fault);
                    Assert.Equal(sent, read);
                },
                iter: 2000
            );

    [Theory]
    [InlineData(new byte[] { 0x7a, 0 })]
    [InlineData(new byte[] { 0x7b, 0x78, 0, 0x7c })]
    public void Unknown_fields_are_not_kept(byte[] field)
    {
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a") };
        byte[] message = [.. put.ToByteArray(), .. Enumerable.Repeat(field, 1000).SelectMany(static one => one)];

        var (read, fault) = Read([GrpcFrames.Frame(message)]);

        Assert.Null(fault);
        Assert.Equal(put.CalculateSize(), Assert.Single(read).CalculateSize());
    }

    [Fact]
    public void A_damaged_stream_ends_with_messages_or_a_rejection() =>
        Gen.Select(
                _puts.Array[1, 3],
                Gen.Select(Gen.Int[0, int.MaxValue], Gen.Byte).Array[1, 4],
                Gen.Int[0, 10],
                Gen.Int[1, 50]
            )
            .Seeded()
            .Sample(
                (sent, damage, lost, length) =>
                {
                    byte[] stream = [.. sent.SelectMany(put => GrpcFrames.Frame(put.ToByteArray()))];
                    foreach (var (at, value) in damage)
                    {
                        stream[at % stream.Length] = value;
                    }

                    var (read, fault) = Read(stream[..Math.Max(0, stream.Length - lost)].Chunk(length));
                    Assert.True(read.Count <= stream.Length / 5);
                    Assert.True(fault is null || (fault.Code != StatusCode.Ok && fault.Text.Length > 0));
                    Assert.NotEqual(EtcdStatus.TooManyRequests, fault);
                },
                iter: 5000
            );

    private static readonly Gen<string> _json = Gen.OneOf(
        Gen.String[Gen.Char["{}[]\",:0123456789aeu\\. \n"], 0, 60],
        Gen.Select(Gen.Int[0, 200], Gen.Char[" \"}{],:x0\\"])
            .Array[0, 3]
            .Select(damage =>
            {
                var text = new StringBuilder(
                    """{"compare":[{"key":"YQ==","result":"GREATER","target":2,"mod_revision":"5"}],"success":[{"request_put":{"key":"YQ==","lease":1e3}}]}"""
                );
                foreach (var (at, letter) in damage)
                {
                    text[at % text.Length] = letter;
                }

                return text.ToString();
            })
    );

    [Fact]
    public void Any_text_is_a_message_or_rejected() =>
        _json
            .Seeded()
            .Sample(
                text =>
                {
                    var http = new DefaultHttpContext
                    {
                        Request = { Body = new MemoryStream(Encoding.UTF8.GetBytes(text)) },
                    };
                    var stream = new JsonStream(http, NewRoom(), new DecodeLimiter(), isStream: true);
                    for (var count = 0; ; count++)
                    {
                        var reading = stream.ReadAsync(TxnRequest.Parser, TestContext.Current.CancellationToken);
                        Assert.True(reading.IsCompleted);
                        var (message, fault) = reading.Result;
                        Assert.True(fault is null || fault.Code == StatusCode.InvalidArgument);
                        if (message is null)
                        {
                            return;
                        }

                        Assert.InRange(count, 0, text.Length);
                    }
                },
                iter: 5000
            );

    private static (List<PutRequest> Read, EtcdStatus? Fault) Read(IEnumerable<byte[]> parts)
    {
        var pipe = new Pipe(
            new PipeOptions(
                pauseWriterThreshold: 0,
                useSynchronizationContext: false,
                readerScheduler: PipeScheduler.Inline,
                writerScheduler: PipeScheduler.Inline
            )
        );
        var reading = ReadAllAsync(pipe.Reader);
        foreach (var part in parts)
        {
            pipe.Writer.WriteAsync(part).AsTask().Wait();
        }

        pipe.Writer.Complete();
        Assert.True(reading.Wait(TimeSpan.FromSeconds(30)));
        return reading.Result;
    }

    private static async Task<(List<PutRequest> Read, EtcdStatus? Fault)> ReadAllAsync(PipeReader input)
    {
        var read = new List<PutRequest>();
        var memory = new GrpcStream(new DefaultHttpContext(), NewRoom(), new(), GrpcFrames.MaxMessageLength);
        while (true)
        {
            var (message, fault) = await GrpcFrames.ReadAsync(
                input,
                PutRequest.Parser,
                "",
                memory,
                CancellationToken.None
            );
            if (message is null)
            {
                return (read, fault);
            }

            read.Add(message);
        }
    }
}
