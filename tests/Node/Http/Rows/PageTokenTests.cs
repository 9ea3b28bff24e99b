using CsCheck;
using RaftCluster.Node.Api;

namespace RaftCluster.Tests.Node.Http.Rows;

public sealed class PageTokenTests
{
    private static readonly Gen<PageToken> _tokens = Gen.Select(
        Gen.Long[0, long.MaxValue],
        Gen.ULong,
        Gen.Byte.Array[1, 1024],
        (revision, query, key) => new PageToken(revision, query, key)
    );

    [Fact]
    public void Hash_of_a_query_is_that_of_earlier_releases()
    {
        var query = new RangeQuery
        {
            Table = "t",
            Index = "i",
            Filters = [RaftCluster.Node.Core.Tables.Where.Parse("n:eq:10")!],
            Range = new("a"u8.ToArray(), "b"u8.ToArray()),
            Descending = true,
            History = new(ClusterId: 255, Epoch: 2),
        };

        var hashed = "t:i/1/1/2/Equal/n1000000000000000ff/2/False/True//1/ab"u8;
        Assert.Equal(System.IO.Hashing.XxHash3.HashToUInt64(hashed), query.Hash);
    }

    [Fact]
    public void Token_is_written_as_ever()
    {
        var text = new PageToken(18342, 0x0123456789abcdef, "a/1"u8.ToArray()).ToString();

        Assert.Equal("AQAAAAAAAEemASNFZ4mrze9hLzHtyG67Yok", text);
    }

    [Fact]
    public void Every_token_reads_back() =>
        _tokens
            .Seeded()
            .Sample(token =>
                PageToken.TryParse(token.ToString(), out var read)
                && (read.Revision, read.Query) == (token.Revision, token.Query)
                && read.Key.Span.SequenceEqual(token.Key.Span)
            );

    [Fact]
    public void One_wrong_character_is_noticed_wherever_it_is() =>
        Gen.Select(_tokens, Gen.Int[0, 2000], Gen.Char["ABYZabyz0189-_+/= \n%"])
            .Seeded()
            .Sample(
                (token, place, letter) =>
                {
                    var text = token.ToString();
                    var at = place % text.Length;
                    var damaged = text[..at] + letter + text[(at + 1)..];
                    return damaged == text || !PageToken.TryParse(damaged, out _);
                }
            );

    [Theory]
    [InlineData(1)]
    [InlineData(1024)]
    [InlineData(1025)]
    public void Timeline_is_read_back(int keyLength)
    {
        Assert.True(PageToken.TryParse(new PageToken(5, 6, new byte[keyLength], Timeline: 7).ToString(), out var read));
        Assert.Equal((5, 6UL, 7UL, keyLength > 1024), (read.Revision, read.Query, read.Timeline, read.IsShortened));
    }

    [Fact]
    public void Anything_else_is_no_token() => Gen.String.Seeded().Sample(text => !PageToken.TryParse(text, out _));
}
