using CsCheck;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.StateMachine.Versions;

public sealed class ContextTokenTests
{
    private static readonly Gen<VersionVector> AnySeen = Gen.Select(Gen.ULong, Gen.Long[1, long.MaxValue])
        .Array[0, 6]
        .Select(origins => VersionVector.Of(origins.DistinctBy(origin => origin.Item1)));

    [Fact]
    public void Written_context_is_read_back() =>
        Gen.Select(AnySeen, Gen.Byte.Array[0, 20])
            .Seeded()
            .Sample((seen, place) => Assert.Equal(seen, ContextToken.Read(ContextToken.Write(seen, place), place)));

    [Fact]
    public void A_token_of_another_row_is_none() =>
        Assert.Null(ContextToken.Read(ContextToken.Write(VersionVector.Of([(1, 2)]), "a"u8), "b"u8));

    [Fact]
    public void Other_text_is_not_taken_for_a_context() =>
        Gen.Select(AnySeen, Gen.Int[0, 1000], Gen.Char.AlphaNumeric)
            .Seeded()
            .Sample(
                (seen, at, letter) =>
                {
                    var token = ContextToken.Write(seen, "a"u8).ToCharArray();
                    at %= token.Length;
                    // The last letter of base64url has bits that say nothing.
                    if (token[at] != letter && at < token.Length - 1)
                    {
                        token[at] = letter;
                        Assert.Null(ContextToken.Read(new string(token), "a"u8));
                    }
                }
            );

    [Theory]
    [InlineData("")]
    [InlineData("?")]
    [InlineData("AQAA")]
    [InlineData("AQE")]
    public void Text_that_is_no_token_is_rejected(string text) => Assert.Null(ContextToken.Read(text, "a"u8));

    [Fact]
    public void The_text_stays_the_same() =>
        Assert.Equal(
            "AQIAAQAAAAAAAACAAAAAAAAAAAIAAAAAAAAAAQAAAAAAAA",
            ContextToken.Write(VersionVector.Of([(2, 1), (1, 128)]), "a"u8)[..^6]
        );
}
