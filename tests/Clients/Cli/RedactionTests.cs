using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>A support bundle contains no secret that a log or an option shows.</summary>
public sealed class RedactionTests
{
    private const string Secret = "dXNlcjpzZWNyZXQ=";

    [Fact]
    public void Text_after_a_quoted_secret_stays() =>
        Assert.Equal("token=\"(hidden)\" secret='' user=\"ada\"", Redaction.Of("token=\"a b\" secret='' user=\"ada\""));

    [Theory]
    [InlineData($"Authorization: Basic {Secret}")]
    [InlineData($"Authorization: Bearer {Secret}")]
    [InlineData($"\"authorization\":\"basic {Secret}\"")]
    [InlineData($"password={Secret}; user=ada")]
    [InlineData($"password=\"correct, horse; {Secret}\"")]
    [InlineData($"password=' it\"s {Secret}'")]
    [InlineData($"password=\"a\\\"b {Secret}\"")]
    [InlineData($"password=\"cut off {Secret}")]
    [InlineData($"password=\"bearer of {Secret}\"")]
    [InlineData($"\\\"token\\\":\\\"a {Secret}\\\"")]
    [InlineData($"https://ada:{Secret}@example.com/")]
    [InlineData($"https://ada:a@{Secret}@example.com/")]
    [InlineData($"AWS_SECRET_ACCESS_KEY={Secret}")]
    [InlineData($"private_key=-----BEGIN PRIVATE KEY-----\n{Secret}\n-----END PRIVATE KEY-----")]
    public void Secret_is_hidden(string text)
    {
        var redacted = Redaction.Of(text);

        Assert.DoesNotContain(Secret, redacted, StringComparison.Ordinal);
        Assert.Contains(Redaction.Hidden, redacted, StringComparison.Ordinal);
    }
}
