/* The users and quotas of broker groups that ran alone before they were adopted by a cluster. */
#include "flow/definitions/kinds_kit.h"

TEST(adopted_accounts, a_deleted_first_user_is_a_conflict_only_if_another_group_still_has_it)
{
    static const char *const settings[] = {
        "authenticationEnabled=true", ROOT_USER,
        ("innerClientAuthenticationCredentials={'accessKey':'inner','secretKey':'inner-secret'}"),
        NULL};
    for (int is_kept = 0; is_kept < 2; is_kept++) {
        struct managed *m = managed_new(0, 1, settings);
        m->user = "inner";
        for (int group = A; group <= B; group++) {
            managed_start_alone(m->replicas[group]);
            managed_do(m, group, REQUEST_AUTH_CREATE_USER, "username=u", "{'password':'p'}");
        }
        kinds_restart_with_etcd(m);
        for (int group = A; group <= B; group++) {
            if (group == A || !is_kept)
                managed_do(m, group, REQUEST_AUTH_DELETE_USER, "username=root", NULL);
            kinds_change(m, group, REQUEST_ADOPT_DEFINITIONS, "", NULL);
        }
        EXPECT_EQ(managed_has_logged(m, "why=\"one group has deleted the user\""), is_kept);
        managed_free(m);
    }
}

TEST(adopted_accounts, every_group_gets_the_quotas_of_the_others)
{
    struct managed *m = kinds_start_alone();
    managed_do(m, A, REQUEST_PUT_QUOTA, "", "{'subject':'topic/OfA','limits':{'bytesIn':5}}");
    managed_do(m, B, REQUEST_PUT_QUOTA, "", "{'subject':'group/OfB','limits':{'bytesOut':7}}");
    kinds_adopt(m);
    for (int group = A; group <= B; group++) {
        managed_do(m, group, REQUEST_GET_QUOTAS, "", NULL);
        EXPECT(strstr(m->body, "{\"bytesIn\":5},\"subject\":\"topic/OfA\""));
        EXPECT(strstr(m->body, "{\"bytesOut\":7},\"subject\":\"group/OfB\""));
    }
    managed_free(m);
}
