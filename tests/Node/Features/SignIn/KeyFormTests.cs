using System.Buffers.Text;
using RaftCluster.Node.Features.SignIn;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>Keys verify JWTs in the forms in which providers and libraries write them.</summary>
public sealed class KeyFormTests : SignInFixture
{
    [Theory]
    [InlineData("'key_ops':[],'oth':[],'x5c':[]")]
    [InlineData("'key_ops':null,'use':null,'d':null")]
    [InlineData("'use':'','alg':'','d':'','k':''")]
    public async Task Empty_members_count_as_absent(string members)
    {
        var set = MockProvider.SetOf($"{{{members.Replace('\'', '"')},{Key.Jwk()[1..]}");
        Provider.Jwks = set;
        await DefineAsync();
        await ExpectAsync(200, "GET /v1/whoami", Jwt());

        var defined = await DefineAsync($"{{'keys':{set}}}");

        await ExpectAsync(200, "GET /v1/whoami", Jwt());
        // Nodes of the previous release read the stored definition too.
        Assert.DoesNotMatch("\"(key_ops|use|d)\"", defined.Text);
    }

    [Theory, InlineData(31), InlineData(33)]
    public async Task Coordinate_may_be_written_as_an_integer(int length)
    {
        TestKey key;
        byte[] x;
        do
        {
            key = new TestKey("one", "ES256");
            x = Base64Url.DecodeFromChars((string)TestKey.Json(key.Jwk())["x"]!);
        } while (length == 31 && x[0] != 0);

        byte[] written = length == 31 ? x[1..] : [0, .. x];
        var jwk = TestKey.Patched(TestKey.Json(key.Jwk()), $"{{'x':'{Base64Url.EncodeToString(written)}'}}");
        Provider.Jwks = MockProvider.SetOf(jwk.ToJsonString());
        await DefineAsync();

        await ExpectAsync(200, "GET /v1/whoami", key.Sign(Claims()));
    }

    [Fact]
    public async Task Last_of_a_repeated_member_counts()
    {
        Provider.Jwks = $$"""{"keys":[],"keys":[{{Key.Jwk()}}]}""";
        await DefineAsync();

        await ExpectAsync(200, "GET /v1/whoami", Jwt());
    }

    [Fact]
    public async Task Compressed_document_is_read_up_to_the_limit()
    {
        Provider.Compresses = true;
        await DefineAsync();
        await ExpectAsync(200, "GET /v1/whoami", Jwt());

        Provider.Jwks = Provider.Jwks.PadRight(KeyFetcher.MaxResponseLength + 1);
        await ExpectAsync(503, "POST /v1/issuers/shop/refresh");
    }
}
