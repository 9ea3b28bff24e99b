using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

namespace RaftCluster.Tests.Integrations;

public sealed class DataProtectionTests : NodeTests
{
    [Fact]
    public async Task Instances_that_start_together_share_one_key()
    {
        await PutAsync("keys-of-others", "not XML");
        await using var first = StartInstance();
        await using var second = StartInstance();
        var keys = second.GetRequiredService<IKeyManager>();
        Assert.Empty(keys.GetAllKeys());

        var cookie = first.GetDataProtector("login").Protect("ada");

        Assert.Throws<InvalidOperationException>(() => keys.CreateNewKey(default, DateTimeOffset.MaxValue));
        Assert.Equal("ada", second.GetDataProtector("login").Unprotect(cookie));
        keys.RevokeKey(Assert.Single(keys.GetAllKeys()).KeyId);
        Assert.True(Assert.Single(first.GetRequiredService<IKeyManager>().GetAllKeys()).IsRevoked);
    }

    private ServiceProvider StartInstance() =>
        new ServiceCollection()
            .AddSingleton(Client)
            .AddDataProtection()
            .PersistKeysToRaftCluster("keys")
            .Services.BuildServiceProvider();
}
