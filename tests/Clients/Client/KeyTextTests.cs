using CsCheck;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

public sealed class KeyTextTests
{
    [Fact]
    public void Every_key_has_a_text_of_its_own_and_comes_back_from_it() =>
        Gen.OneOf(Gen.Byte.Array[0, 12], Gen.String.Select(System.Text.Encoding.UTF8.GetBytes))
            .Seeded()
            .Sample(key => KeyText.ToBytes(KeyText.Of(key)).AsSpan().SequenceEqual(key));

    [Fact]
    public void Text_stays_what_it_is_and_a_byte_that_is_none_is_one_character()
    {
        Assert.Equal("a/ü😀", KeyText.Of("a/ü😀"u8));
        Assert.Equal("a\uDCFF", KeyText.Of([0x61, 0xff]));
        Assert.Equal((false, true), (KeyText.HasBytes("a/ü😀"), KeyText.HasBytes("a\uDCFF")));
    }

    [Fact]
    public void Half_a_pair_that_stands_for_no_byte_is_rejected()
    {
        Assert.Throws<ArgumentException>(() => KeyText.ToBytes("a\uD800"));
        Assert.Throws<ArgumentException>(() => KeyText.ToBytes("\uDC00"));
    }
}
