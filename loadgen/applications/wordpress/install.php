<?php
// Creates the tables and the administrator, and gives the administrator a known password for the REST API.
define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = 'localhost:8080';
function wp_new_blog_notification() {}    // There is no mail server.
require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

if (!is_blog_installed()) {
    $admin = wp_install('Blog', 'admin', 'admin@example.test', false, '', 'example-admin-password')['user_id'];
    [, $entry] = WP_Application_Passwords::create_new_application_password($admin, ['name' => 'load']);
    $entry['password'] = wp_hash_password('examplerestpassword');
    update_user_meta($admin, '_application_passwords', [$entry]);
}
