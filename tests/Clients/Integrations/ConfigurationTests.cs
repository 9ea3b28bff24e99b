using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using RaftCluster.Client;
using RaftCluster.Extensions.Configuration;

namespace RaftCluster.Tests.Integrations;

public sealed class ConfigurationTests : NodeTests
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private readonly ConcurrentQueue<Exception> _errors = new();

    private string Copy => Path.Combine(_folder.FullName, "copy.json");

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Rows_are_settings_and_reload_when_they_change()
    {
        await PutAsync("config/app", """{"Mail":{"Host":"a","Port":25},"Tags":["x","y"]}""");
        await PutAsync("config/app/mail/host", "b");
        await PutAsync("config/apple/Other", "c");
        using var configuration = Load();
        Assert.Equal(
            ("b", "25", "y"),
            (configuration["Mail:Host"], configuration["Mail:Port"], configuration["Tags:1"])
        );
        Assert.DoesNotContain(configuration.AsEnumerable(), setting => setting.Value == "c");
        var reloaded = ((IConfiguration)configuration).GetReloadToken();

        await Client.DeleteAsync("config/app/mail/host", cancellation: Cancellation);

        await Eventually.HoldsAsync("a reload", () => reloaded.HasChanged);
        Assert.Equal("a", configuration["Mail:Host"]);
    }

    [Fact]
    public async Task Unreadable_row_keeps_its_last_good_values_also_at_a_start()
    {
        await PutAsync("config/app/Mail", """{"Port":25}""");
        using var configuration = Load();

        await PutAsync("config/app/Mail", """{"Port":2""");
        await PutAsync("config/app/Next", "1");

        await Eventually.HoldsAsync("the next row", () => configuration["Next"] == "1");
        Assert.Contains("'config/app/Mail'", Assert.Single(_errors).Message, StringComparison.Ordinal);
        using var restarted = Load();
        Assert.Equal(("25", "25"), (configuration["Mail:Port"], restarted["Mail:Port"]));
    }

    [Theory]
    [InlineData("config/app", """{"Greeting":"hello" """)]
    [InlineData("config/app/Payments", """{"Live":false,"Limit":100""")]
    [InlineData("config/app/Payments", """{"Live":false,"live":true}""")]
    public async Task Unreadable_row_without_good_values_fails_the_start(string key, string value)
    {
        await PutAsync("config/app/Other", "1");
        await PutAsync(key, value);

        var failed = Assert.Throws<FormatException>(() => Load());
        Assert.Contains($"'{key}'", failed.Message, StringComparison.Ordinal);
        Assert.False(File.Exists(Copy));

        using var optional = Load(configure: source => source.Optional = true);
        Assert.Equal("1", optional["Other"]);
        Assert.Contains($"'{key}'", Assert.Single(_errors).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task New_unreadable_row_does_not_stop_a_running_service()
    {
        await PutAsync("config/app/Other", "1");
        using var configuration = Load();

        await PutAsync("config/app/Payments", """{"Live":false""");
        await PutAsync("config/app/Other", "2");

        await Eventually.HoldsAsync("the next change", () => configuration["Other"] == "2");
        Assert.Contains("'config/app/Payments'", Assert.Single(_errors).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Texts_that_resemble_JSON_are_settings()
    {
        string[] texts =
        [
            "[web1, web2]",
            "[GET, POST]",
            "['a', 'b']",
            """{job="api"}""",
            "{app=\"web\"} |= \"error\"",
            "{name: app, tier: web}",
            "{'host': 'db', 'port': 5432}",
        ];
        foreach (var (at, text) in texts.Index())
        {
            await PutAsync($"config/app/Texts/{at}", text);
        }

        using var configuration = Load();

        Assert.Equal(texts, configuration.GetSection("Texts").GetChildren().Select(one => one.Value));
        Assert.Empty(_errors);
    }

    [Fact]
    public async Task Row_of_a_text_setting_is_never_parsed_as_JSON()
    {
        await PutAsync("config/app/Search/Filter", """["a" or "b"]""");
        await PutAsync("config/app/Search/Tags", """["a"]""");
        using var configuration = Load(configure: source => source.TextSettings.Add("search:filter"));
        Assert.Equal(("""["a" or "b"]""", "a"), (configuration["Search:Filter"], configuration["Search:Tags:0"]));

        await PutAsync("config/app/Search/Filter", """["a"]""");

        await Eventually.HoldsAsync("the new text", () => configuration["Search:Filter"] == """["a"]""");
        Assert.Empty(_errors);
    }

    [Fact]
    public async Task Typo_keeps_the_settings_of_a_document_and_a_text_changes()
    {
        await PutAsync("config/app/Mail", """{"Port":25}""");
        await PutAsync("config/app/Hosts", "[web1, web2]");
        using var configuration = Load();

        await PutAsync("config/app/Mail", "{Port:26}");
        await PutAsync("config/app/Hosts", "[web1, web3]");

        await Eventually.HoldsAsync("the new text", () => configuration["Hosts"] == "[web1, web3]");
        Assert.Equal("25", configuration["Mail:Port"]);
    }

    [Fact]
    public async Task Prefix_with_only_a_folder_is_reported_or_fails_the_start()
    {
        await PutAsync("config/app/", "");

        Assert.Throws<InvalidDataException>(() => Load(configure: source => source.RequireRows = true));
        Load(configure: source => source.Optional = true).Dispose();
        Assert.Empty(_errors);
        Load().Dispose();
        Assert.Contains("has no rows", Assert.Single(_errors).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Longer_key_replaces_an_array_and_merges_into_an_object()
    {
        await PutAsync("config/app", """{"Allow":["a","b","c"],"Mail":{"Port":25,"To":[1,2]},"Ports":[1,2]}""");
        await PutAsync("config/app/Allow", """["x"]""");
        await PutAsync("config/app/Mail", """{"To":[]}""");
        await PutAsync("config/app/Ports/1", "3");

        using var configuration = Load();

        Assert.Equal(["x"], ItemsOf("Allow"));
        Assert.Empty(ItemsOf("Mail:To"));
        Assert.Equal(["1", "3"], ItemsOf("Ports"));
        Assert.Equal("25", configuration["Mail:Port"]);
        Assert.Empty(_errors);

        using var merged = Load(configure: source => source.MergeArrays = true);
        Assert.Equal(["x", "b", "c"], merged.GetSection("Allow").GetChildren().Select(one => one.Value));

        IEnumerable<string?> ItemsOf(string path) =>
            configuration.GetSection(path).GetChildren().Select(one => one.Value);
    }

    [Fact]
    public async Task Rows_that_differ_only_in_letter_case_are_reported_once()
    {
        await PutAsync("config/app/mail/host", "a");
        using var configuration = Load();

        await PutAsync("config/app/Mail/Host", "b");
        await PutAsync("config/app/Next", "1");

        await Eventually.HoldsAsync("the next row", () => configuration["Next"] == "1");
        Assert.Contains(
            "'config/app/Mail/Host' and 'config/app/mail/host'",
            Assert.Single(_errors).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Listener_that_throws_does_not_end_the_reloading()
    {
        await PutAsync("config/app/A", "0");
        using var configuration = Load();
        using var listener = ((IConfiguration)configuration)
            .GetReloadToken()
            .RegisterChangeCallback(_ => throw new InvalidOperationException("refused"), null);

        await PutAsync("config/app/A", "1");
        await PutAsync("config/app/A", "2");

        await Eventually.HoldsAsync("the second value", () => configuration["A"] == "2");
        Assert.Contains("refused", Assert.Single(_errors).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_without_the_cluster_takes_the_private_copy_or_fails()
    {
        OtherUsers.Admit(_folder.FullName);
        Assert.Throws<ClusterUnavailableException>(() => Load(isAway: true));
        await PutAsync("config/app/Secret", "s");
        Load().Dispose();

        using var configuration = Load(isAway: true);

        Assert.Equal("s", configuration["Secret"]);
        Assert.False(OtherUsers.HaveAccess(Copy));
    }

    [Fact]
    public void Start_without_endpoints_names_the_setting() =>
        Assert.Contains(
            "RaftCluster:Endpoints",
            Assert
                .Throws<OptionsValidationException>(() => new ConfigurationBuilder().AddRaftCluster("a").Build())
                .Message,
            StringComparison.Ordinal
        );

    [Theory, Long]
    [InlineData("plain\r\n", "A=plain")]
    [InlineData("\ufeff{ // why\r\n\"b\": true, }", "A:b=True")]
    [InlineData("[1,{\"c\":null}]", "A= A:0=1 A:1:c=")]
    [InlineData("/* mail */ {\"Host\":\"x\"}", "A:Host=x")]
    [InlineData("// ports\n[80,443]", "A= A:0=80 A:1=443")]
    [InlineData("{Time:HH:mm} [{Level}] {Message}", "A={Time:HH:mm} [{Level}] {Message}")]
    [InlineData("{Time: HH} {Message}", "A={Time: HH} {Message}")]
    [InlineData("{id:int}", "A={id:int}")]
    [InlineData("{Sum:0.00}", "A={Sum:0.00}")]
    [InlineData("[2001:db8::1]:80", "A=[2001:db8::1]:80")]
    [InlineData("[0-9]+", "A=[0-9]+")]
    [InlineData("//server/share", "A=//server/share")]
    [InlineData("/*", "A=/*")]
    [InlineData("# ini\n[mail]", "A=# ini\n[mail]")]
    [InlineData("{Port:25}", "A={Port:25}")]
    [InlineData("['a', 'b']", "A=['a', 'b']")]
    [InlineData("{\"b\":1,\"B\":1}", "A:b=1")]
    [InlineData("{\"b\":1,\"B\":2}", null)]
    [InlineData("# mail\n{\"Host\":\"x\"}", null)]
    [InlineData("/* mail */ {\"Host\":", null)]
    [InlineData("[1.0,2.0)", "A=[1.0,2.0)")]
    [InlineData("[1.0, )", "A=[1.0, )")]
    [InlineData("[1.0,2.0.1]", "A=[1.0,2.0.1]")]
    [InlineData("{0} items", "A={0} items")]
    [InlineData("[{Level}] {Message}", "A=[{Level}] {Message}")]
    [InlineData("\"quoted\"", "A=\"quoted\"")]
    [InlineData("{\"b\":", null)]
    [InlineData("[\"b\", ", null)]
    [InlineData("{\"b\":\"\\ud800\"}", null)]
    public void Row_is_a_document_a_text_or_unreadable(string value, string? settings)
    {
        var row = new RowValue(Encoding.UTF8.GetBytes(value), ContentType: null);
        Dictionary<string, string?> Read() => RowReader.Read("A", row, isText: false, wasDocument: false);

        if (settings is null)
        {
            Assert.Throws<FormatException>(() => Read());
            return;
        }

        Assert.Equal(settings, string.Join(' ', Read().Select(one => $"{one.Key}={one.Value}")));
    }

    [Fact]
    public void Empty_path_of_the_local_copy_counts_as_none_stated()
    {
        var source = new RaftClusterConfigurationSource($"config/{Guid.NewGuid():N}") { LocalCopyPath = "" };

        Assert.Null(LocalCopy.Of(source, _errors.Enqueue)?.Read());
        Assert.Empty(_errors);
    }

    private ConfigurationRoot Load(bool isAway = false, Action<RaftClusterConfigurationSource>? configure = null) =>
        (ConfigurationRoot)
            new ConfigurationBuilder()
                .AddInMemoryCollection(
                    new Dictionary<string, string?>
                    {
                        ["RaftCluster:Endpoints"] = isAway
                            ? $"http://127.0.0.1:{FreePorts.Find(1)[0]}"
                            : Url.ToString(),
                        ["RaftCluster:Timeout"] = isAway ? "00:00:00.05" : "00:04:00",
                    }
                )
                .AddRaftCluster(
                    "config/app",
                    source =>
                    {
                        source.LocalCopyPath = Copy;
                        source.OnError = _errors.Enqueue;
                        configure?.Invoke(source);
                    }
                )
                .Build();
}
