using System.Collections;
using System.Net;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;

namespace RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;

/// <summary>Where webhooks may go. The resolver is the test's own, and nothing here connects anywhere.</summary>
public sealed class AddressGuardTests
{
    private const string Public = "93.184.216.34";
    private const string NotPublic = "not a public address";
    private const string NotAllowed = "is not allowed";
    private const string NeedsTls = "needs https";

    /// <summary>The option, the URL and what its name resolves to → the addresses that are admitted.</summary>
    public static TheoryData<string, string, string, string> Admitted =>
        new()
        {
            { "a.example", "https://a.example/x", Public, Public },
            { " HTTPS://A.Example/ ,\r\nb.example", "https://a.EXAMPLE.:8443/x", Public, Public },
            { "bücher.example", "https://xn--bcher-kva.example/", Public, Public },
            { "*.example", "https://a.b.example/", "2606:2800::1", "2606:2800::1" },
            { "*", "https://a.example/", $"10.0.0.1 {Public} ::1", Public },
            { "*", $"https://{Public}/", "", Public },
            { "a.example:8443", "https://a.example:8443/", Public, Public },
            { "http://a.example", "http://a.example/", Public, Public },
            { "a.example,10.1.0.0/16", "https://a.example/", "10.2.0.1 10.1.0.1", "10.1.0.1" },
            { "http://10.1.0.0/16", "http://10.1.2.3:8080/", "", "10.1.2.3" },
            { "fd12::/16", "https://[fd12::7]/", "", "fd12::7" },
            { "127.0.0.1", "http://127.0.0.1:9000/", "", "127.0.0.1" },
            { "127.0.0.0/8", "http://localhost:9000/", "::1 127.0.0.1", "127.0.0.1" },
            { "localhost", "http://localhost:9000/", "::1 127.0.0.1", "::1 127.0.0.1" },
            { "[::1]:9000", "http://[::1]:9000/", "", "::1" },
            { "a.example", "https://a.example/", "64:ff9b::5db8:d822", "64:ff9b::5db8:d822" },
        };

    /// <summary>The option, the URL and what its name resolves to → a part of the refusal.</summary>
    public static TheoryData<string, string, string, string> Refused =>
        new()
        {
            { "", "https://a.example/", Public, "webhooks are off" },
            { "a.example", "https://b.example/", Public, NotAllowed },
            { "a.example", "https://a.example.b.example/", Public, NotAllowed },
            { "*.a.example", "https://ba.example/", Public, NotAllowed },
            { "*.a.example", "https://a.example/", Public, NotAllowed },
            { "a.example", $"https://{Public}/", "", NotAllowed },
            { "a.example:8443", "https://a.example/", Public, NotAllowed },
            { "10.0.0.0/8", "https://a.example/", "10.0.0.1", NotAllowed },
            { "a.example", "http://a.example/", Public, NeedsTls },
            { "10.0.0.0/8", "http://10.0.0.1/", "", NeedsTls },
            { "a.example", "https://a.example/", "", "has no address" },
            { "127.0.0.1:9000", "http://127.0.0.1:8001/", "", NotPublic },
            { "localhost", "http://localhost/", "10.0.0.1", NotPublic },
            { "*", "https://localhost/", "127.0.0.1", NotPublic },
            { "*", "https://2130706433/", "", NotPublic },
            { "*", "https://0x7f.1/", "", NotPublic },
            { "*", "https://[::ffff:127.0.0.1]/", "", NotPublic },
            { "169.254.0.0/16", "https://169.254.169.254/", "", NotPublic },
        };

    public static TheoryData<string> Special =>
        [
            "0.0.0.0",
            "10.0.0.1",
            "100.64.0.1",
            "127.0.0.2",
            "168.63.129.16",
            "169.254.169.254",
            "172.31.255.255",
            "192.168.0.1",
            "198.18.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::a00:1",
            "::ffff:10.0.0.1",
            "64:ff9b::a00:1",
            "64:ff9b:1::1",
            "2001::1",
            "2002:a00:1::",
            "fd00:ec2::254",
            "fe80::1%2",
            "fec0::1",
            "ff02::1",
        ];

    [Theory, MemberData(nameof(Admitted))]
    public async Task Allowed_addresses_are_admitted(string option, string url, string resolved, string admitted)
    {
        var (addresses, refusal) = await AdmitAsync(option, url, resolved);

        Assert.Equal((admitted, null), (string.Join(' ', addresses.AsEnumerable()), refusal));
    }

    [Theory, MemberData(nameof(Refused))]
    public async Task Rejection_names_its_cause(string option, string url, string resolved, string cause)
    {
        var (addresses, refusal) = await AdmitAsync(option, url, resolved);

        Assert.Empty(addresses);
        Assert.Contains(cause, refusal, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Special))]
    public async Task Neither_a_name_nor_all_networks_open_a_special_address(string address)
    {
        var (addresses, refusal) = await AdmitAsync("a.example,*,0.0.0.0/0,::/0", "https://a.example/", address);

        Assert.Empty(addresses);
        Assert.Contains(NotPublic, refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Name_that_is_not_allowed_is_not_resolved()
    {
        var guard = new AddressGuard(
            HostAllowList.ForWebhooks.Allow("a.example", Assert.Fail),
            (name, _) => throw new InvalidOperationException($"{name} was resolved")
        );

        Assert.NotNull((await guard.AdmitAsync(new Uri("https://b.example/"), CancellationToken.None)).Refusal);
    }

    [Theory]
    [InlineData("https://a.example/paid")]
    [InlineData("ftp://a.example")]
    [InlineData("a.*.example")]
    [InlineData("a.example:0")]
    [InlineData("10.1")]
    [InlineData("010.0.0.1")]
    [InlineData("10.0.0.0/33")]
    public void Wrong_entry_stops_the_start(string entry)
    {
        var read = OptionReader.Read(
            ["--node", "n1", "--data", "data", "--webhook-allow", $"b.example,{entry}"],
            new Hashtable()
        );

        Assert.Contains(
            Assert.IsType<OptionsResult.Invalid>(read).Errors,
            fault => fault.StartsWith($"--webhook-allow '{entry}' is not a host or network", StringComparison.Ordinal)
        );
    }

    private static Task<(IPAddress[] Addresses, string? Refusal)> AdmitAsync(string option, string url, string resolved)
    {
        var addresses = Array.ConvertAll(resolved.Split(' ', StringSplitOptions.RemoveEmptyEntries), IPAddress.Parse);
        var guard = new AddressGuard(
            HostAllowList.ForWebhooks.Allow(option, Assert.Fail),
            (_, _) => Task.FromResult(addresses)
        );
        return guard.AdmitAsync(new Uri(url), CancellationToken.None);
    }
}
